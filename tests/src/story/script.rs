//! Parses a story (a test script in `tests/scenarios`). A story begins with comments that state the tested guarantee. Commands
//! follow, each with its expected answer on indented lines below it.
//!
//! This module splits a story (a test script) into commands and answers, but does not interpret the commands. Invariant: parsing
//! a file and calling [`Script::render`] gives the same text again, unless its lines have trailing blanks.

/// The first line of every story starts with this, after `# `. The promise follows on the same line.
pub const PROMISE: &str = "You may rely on: ";

/// Before each line of an answer.
const INDENT: &str = "    ";

/// A story.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Script {
    /// The comment lines at the top, without `# `. The first one is the promise.
    pub header: Vec<String>,
    /// All that follows, in order.
    pub lines: Vec<Line>,
}

/// A line of a story below the header.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Line {
    /// An empty line.
    Empty,
    /// A comment, without `# `.
    Remark(String),
    /// A command and its answer.
    Step(Step),
}

/// A command and its answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// Line number of the command, from 1.
    pub number: usize,
    /// The command as written.
    pub command: String,
    /// The lines of its answer, without indentation.
    pub answer: Vec<String>,
}

impl Script {
    /// Reads a story.
    ///
    /// # Errors
    /// The first line is not a promise, or an answer has no command above it.
    pub fn parse(text: &str) -> Result<Script, String> {
        let mut script = Script { header: Vec::new(), lines: Vec::new() };
        let mut lines = text.lines().enumerate().map(|(n, line)| (n + 1, line.trim_end())).peekable();
        while let Some((_, line)) = lines.next_if(|(_, line)| line.starts_with('#')) {
            script.header.push(comment(line));
        }
        let promise = script.header.first().and_then(|line| line.strip_prefix(PROMISE));
        if !promise.is_some_and(|promise| promise.ends_with('.')) {
            return Err(format!("line 1: a story starts with `# {PROMISE}` and a sentence on the same line"));
        }
        for (number, line) in lines {
            let line = match (line.strip_prefix(INDENT), script.lines.last_mut()) {
                (Some(answer), Some(Line::Step(step))) => {
                    step.answer.push(answer.to_string());
                    continue;
                }
                (Some(_), _) => return Err(format!("line {number}: this answer has no command above it")),
                (None, _) if line.is_empty() => Line::Empty,
                (None, _) if line.starts_with('#') => Line::Remark(comment(line)),
                (None, _) => Line::Step(Step { number, command: line.to_string(), answer: Vec::new() }),
            };
            script.lines.push(line);
        }
        Ok(script)
    }

    /// The text of the story.
    #[must_use]
    pub fn render(&self) -> String {
        let mut text = String::new();
        for line in &self.header {
            text += &format!("# {line}\n");
        }
        for line in &self.lines {
            match line {
                Line::Empty => text.push('\n'),
                Line::Remark(remark) => text += &format!("# {remark}\n"),
                Line::Step(step) => {
                    text += &format!("{}\n", step.command);
                    for line in &step.answer {
                        text += &format!("{INDENT}{line}\n");
                    }
                }
            }
        }
        text
    }

    /// The commands with their answers.
    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.lines.iter().filter_map(|line| if let Line::Step(step) = line { Some(step) } else { None })
    }
}

fn comment(line: &str) -> String {
    line.trim_start_matches('#').trim_start().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORY: &str = "# You may rely on: a promise.\n# More of it.\n\ncluster brokers=1\n    running brokers: 0\n\n# why\n\
                         produce a/0 records=x\nfetch a/0\n    broker 1 answers\n    x\n";

    #[test]
    fn a_story_is_read_and_written_without_loss() {
        let script = Script::parse(STORY).expect("a good story");
        assert_eq!(script.header, ["You may rely on: a promise.", "More of it."]);
        let steps: Vec<&Step> = script.steps().collect();
        assert_eq!(steps.len(), 3);
        assert_eq!((steps[1].number, steps[1].command.as_str(), steps[1].answer.len()), (8, "produce a/0 records=x", 0));
        assert_eq!(steps[2].answer, ["broker 1 answers", "x"]);
        assert_eq!(script.lines[3], Line::Remark("why".to_string()));
        assert_eq!(script.render(), STORY);
    }

    #[test]
    fn a_story_without_a_promise_is_refused() {
        for start in
            ["cluster", "# A promise.\n", "#You may rely on:\n", "# You may rely on: half a", "\n# You may rely on: it.\n"]
        {
            let refused = Script::parse(&format!("{start}\ncluster brokers=1\n"));
            assert!(refused.is_err_and(|why| why.starts_with("line 1: ")), "{start}");
        }
    }

    #[test]
    fn an_answer_without_a_command_is_refused() {
        let refused = Script::parse("# You may rely on: it.\n\n    offset 0\n");
        assert!(refused.is_err_and(|why| why.starts_with("line 3: ")));
    }
}

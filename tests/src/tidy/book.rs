//! Checks that the book is complete: every link leads somewhere, every page is in the table of contents, and every story is
//! listed.

use super::markdown::{Link, anchors, links};
use super::readme::documents;
use super::{Findings, Tree};

/// The folder of the pages.
const PAGES: &str = "bin/book/src/";
/// mdBook's table of contents.
const SUMMARY: &str = "bin/book/src/SUMMARY.md";
/// The page that lists the stories.
pub const PROMISES: &str = "bin/book/src/rely-on.md";
/// The folder of the stories.
const STORIES: &str = "tests/scenarios/";
/// How the header of a story begins.
const RELY: &str = "# You may rely on: ";

/// Links of all documents to files or headings that do not exist.
#[must_use]
pub fn dead_links(tree: &Tree) -> Findings {
    let mut findings = Findings::new();
    for file in documents(tree) {
        for link in links(&file.text) {
            if link.target.contains("://") {
                continue;
            }
            let (path, anchor) = link.target.split_once('#').unwrap_or((&link.target, ""));
            let path = if path.is_empty() { file.path.clone() } else { resolved(&file.path, path) };
            let has_anchor = || tree.text(&path).is_some_and(|text| anchors(text).contains(anchor));
            if !tree.has(&path) {
                findings.push(format!("{}:{}: links to {path}, which does not exist", file.path, link.line));
            } else if !anchor.is_empty() && !has_anchor() {
                findings.push(format!("{}:{}: {path} has no heading #{anchor}", file.path, link.line));
            }
        }
    }
    findings
}

/// Pages that the table of contents does not link, and pages whose heading differs from their title there. The README must link the
/// table of contents.
#[must_use]
pub fn lost_pages(tree: &Tree) -> Findings {
    let linked = |from: &str| -> Vec<(String, String)> {
        links(tree.text(from).unwrap_or_default()).into_iter().map(|link| (resolved(from, &link.target), link.title)).collect()
    };
    let (contents, front) = (linked(SUMMARY), linked("README.md"));
    let mut findings = Findings::new();
    for page in tree.select(PAGES, ".md").filter(|page| page.path != SUMMARY) {
        let heading = page.text.lines().next().unwrap_or_default().trim_start_matches("# ");
        match contents.iter().find(|(path, _)| *path == page.path) {
            None => findings.push(format!("{}: is not in {SUMMARY}", page.path)),
            Some((_, title)) if title != heading => {
                findings.push(format!("{}: begins with \"{heading}\", but {SUMMARY} calls it \"{title}\"", page.path));
            }
            Some(_) => {}
        }
    }
    if !front.iter().any(|(path, _)| path == SUMMARY) {
        findings.push(format!("README.md: does not link {SUMMARY}"));
    }
    if contents.len() < 2 {
        findings.push(format!("{SUMMARY}: lists {} pages", contents.len()));
    }
    findings
}

/// Stories that the page of promises does not link exactly once, and promises that differ from the header of their story.
#[must_use]
pub fn unlisted_stories(tree: &Tree) -> Findings {
    let listed = listed_stories(tree);
    let mut findings = Findings::new();
    for story in tree.select(STORIES, ".txt") {
        let links: Vec<&Link> = listed.iter().filter(|(path, _)| *path == story.path).map(|(_, link)| link).collect();
        match (links.as_slice(), promise(&story.text)) {
            ([link], Some(promise)) if link.title != promise => {
                findings.push(format!("{PROMISES}:{}: the story says \"{promise}\"; `cargo fix-all` copies it", link.line));
            }
            ([_], _) => {}
            (links, _) => {
                findings.push(format!("{PROMISES}: links {} {} times; `cargo fix-all` adds a line", story.path, links.len()))
            }
        }
    }
    if listed.is_empty() {
        findings.push(format!("{PROMISES}: lists no story"));
    }
    findings
}

/// The page of promises as the stories have it: with their sentences, without lines of stories that are gone, and with new stories at the end.
#[must_use]
pub fn with_promises(tree: &Tree) -> String {
    let mut page = tree.text(PROMISES).unwrap_or_default().to_string();
    let listed = listed_stories(tree);
    for (path, Link { title, target, .. }) in &listed {
        let line = format!("- [{title}]({target})\n");
        match tree.text(path).map(promise) {
            None => page = page.replace(&line, ""),
            Some(promise) => page = page.replace(&line, &format!("- [{}]({target})\n", promise.as_ref().unwrap_or(title))),
        }
    }
    for story in tree.select(STORIES, ".txt").filter(|story| listed.iter().all(|(path, _)| *path != story.path)) {
        let title = promise(&story.text).unwrap_or_else(|| story.path.clone());
        page += &format!("- [{title}](../../../{})\n", story.path);
    }
    page
}

fn listed_stories(tree: &Tree) -> Vec<(String, Link)> {
    let all = links(tree.text(PROMISES).unwrap_or_default()).into_iter().map(|link| (resolved(PROMISES, &link.target), link));
    all.filter(|(path, _)| path.starts_with(STORIES) && path.ends_with(".txt")).collect()
}

/// The first line of a story after "You may rely on: ", with a capital letter.
fn promise(story: &str) -> Option<String> {
    let mut letters = story.lines().next()?.strip_prefix(RELY)?.chars();
    letters.next().map(|first| first.to_uppercase().chain(letters).collect())
}

/// `target` as a path from the root, seen from the document `from`.
fn resolved(from: &str, target: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRONT: (&str, &str) = ("README.md", "[a](bin/book/src/a.md) [p](bin/book/src/rely-on.md#p)");
    const CONTENTS: (&str, &str) = (SUMMARY, "# Summary\n- [A](a.md)\n- [P](rely-on.md)\n");
    const LIST: &str = "# P\n- [A record stays.](../../../tests/scenarios/a.txt)\n";
    const STORY: (&str, &str) = ("tests/scenarios/a.txt", "# You may rely on: a record stays.\n# Always.\n\ncluster\n");

    fn found(rule: fn(&Tree) -> Findings, files: &[(&str, &str)]) -> usize {
        let findings = rule(&Tree::planted(files));
        println!("{findings:?}");
        findings.len()
    }

    #[test]
    fn a_dead_link_and_a_dead_anchor_are_found() {
        let page = |text| ("bin/book/src/a.md", text);
        assert_eq!(
            found(
                dead_links,
                &[FRONT, page("# A\n[up](../../../README.md) [web](https://a.b/c) [here](#a)"), (PROMISES, "# P\n")]
            ),
            0
        );
        assert_eq!(found(dead_links, &[FRONT, page("[up](../../README.md)"), (PROMISES, "# P\n")]), 1);
        assert_eq!(found(dead_links, &[FRONT, page("# A\n"), (PROMISES, "# Q\n")]), 1);
        assert_eq!(found(dead_links, &[FRONT, page("# A\n[here](#b)"), (PROMISES, "# P\n")]), 1);
    }

    #[test]
    fn a_page_that_nothing_links_is_found() {
        let page = ("bin/book/src/a.md", "# A\n");
        assert_eq!(found(lost_pages, &[FRONT, CONTENTS, page, (PROMISES, LIST)]), 1);
        let front = ("README.md", "[all](bin/book/src/SUMMARY.md)");
        assert_eq!(found(lost_pages, &[front, CONTENTS, page, (PROMISES, LIST)]), 0);
        assert_eq!(found(lost_pages, &[front, CONTENTS, page, (PROMISES, LIST), ("bin/book/src/b.md", "# B\n")]), 1);
        assert_eq!(found(lost_pages, &[front, CONTENTS, ("bin/book/src/a.md", "# B\n"), (PROMISES, LIST)]), 1);
        assert_eq!(found(lost_pages, &[front]), 1);
    }

    #[test]
    fn a_story_that_is_not_listed_or_says_something_else_is_found() {
        assert_eq!(found(unlisted_stories, &[STORY, (PROMISES, LIST)]), 0);
        assert_eq!(found(unlisted_stories, &[STORY, (PROMISES, LIST), ("tests/scenarios/b.txt", "# B.\n")]), 1);
        assert_eq!(found(unlisted_stories, &[STORY, (PROMISES, &LIST.repeat(2))]), 1);
        assert_eq!(found(unlisted_stories, &[(PROMISES, "# P\n")]), 1);
        let stale = LIST.replace("stays", "goes");
        assert_eq!(found(unlisted_stories, &[STORY, (PROMISES, &stale)]), 1);
        assert_eq!(with_promises(&Tree::planted(&[STORY, (PROMISES, &stale)])), LIST);
        let other = LIST.replace("a.txt", "gone.txt");
        assert_eq!(with_promises(&Tree::planted(&[STORY, (PROMISES, &other)])), LIST);
    }
}

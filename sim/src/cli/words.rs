//! Parses the arguments of a `sim` command. The command takes the options that it knows from the list, one by one. Any argument
//! that remains is an error.

/// The arguments that no call has taken yet.
pub struct Words {
    rest: Vec<String>,
}

impl Words {
    /// All arguments.
    pub fn new(arguments: &[String]) -> Words {
        Words { rest: arguments.to_vec() }
    }

    /// Takes the first word that is no option.
    pub fn word(&mut self) -> Option<String> {
        let place = self.rest.iter().position(|word| !word.starts_with('-'))?;
        Some(self.rest.remove(place))
    }

    /// Takes `--name`.
    pub fn flag(&mut self, name: &str) -> bool {
        let place = self.rest.iter().position(|word| word == name);
        place.map(|at| self.rest.remove(at)).is_some()
    }

    /// Takes `--name VALUE`. `what` describes the value.
    pub fn value(&mut self, name: &str, what: &str) -> Result<Option<String>, String> {
        let Some(at) = self.rest.iter().position(|word| word == name) else { return Ok(None) };
        if at + 1 >= self.rest.len() {
            return Err(format!("{name} needs {what}"));
        }
        self.rest.remove(at);
        Ok(Some(self.rest.remove(at)))
    }

    /// Takes `--name NUMBER`, or returns the default.
    pub fn number(&mut self, name: &str, default: u64) -> Result<u64, String> {
        Ok(self.optional_number(name)?.unwrap_or(default))
    }

    /// Takes `--name NUMBER`.
    pub fn optional_number(&mut self, name: &str) -> Result<Option<u64>, String> {
        let Some(word) = self.value(name, "a number")? else { return Ok(None) };
        number(&word).map(Some).ok_or_else(|| format!("{name} needs a number, not {word}"))
    }

    /// Takes `--workers NUMBER`. The default is the number of processors.
    pub fn workers(&mut self) -> Result<usize, String> {
        let Some(workers) = self.optional_number("--workers")? else { return Ok(ottla_sim::workers::processors()) };
        usize::try_from(workers).ok().filter(|n| *n > 0).ok_or_else(|| format!("--workers {workers} is no number of threads"))
    }

    /// Fails if an argument is left.
    pub fn end(&self) -> Result<(), String> {
        self.rest.first().map_or(Ok(()), |word| Err(format!("unknown argument {word}")))
    }
}

/// A decimal number, or a hexadecimal one with `0x`.
pub fn number(word: &str) -> Option<u64> {
    word.parse().ok().or_else(|| u64::from_str_radix(word.strip_prefix("0x")?, 16).ok())
}

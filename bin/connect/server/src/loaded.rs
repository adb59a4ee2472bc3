//! [`Loaded`]: a connector that is built from its settings. This file also lists the classes.

use crate::metastore::Definition;
use crate::secrets::Scrubber;
use crate::settings::Settings;
use ottla_connect_data::{Config, Problem, Report};
use ottla_connect_postgres::POSTGRES_SOURCE;
use ottla_connect_runtime::{Class, Connector, Error, FILE_SINK, FILE_SOURCE};
use ottla_connect_sinks::{POSTGRES, REDIS, SEARCH};

pub const CLASS: &str = "connector.class";
pub const CLASSES: &[Class] = &[REDIS, SEARCH, POSTGRES, FILE_SINK, POSTGRES_SOURCE, FILE_SOURCE];

pub struct Loaded {
    /// `None` if the report has a problem.
    pub connector: Option<Connector>,
    pub report: Report,
    pub scrubber: Scrubber,
}

pub fn class_of(config: &Config) -> Option<Class> {
    Class::find(CLASSES, config.get(CLASS)?)
}

impl Loaded {
    pub fn new(settings: &Settings, given: &Config) -> Loaded {
        let mut config = match settings.providers.resolve(given) {
            Ok(config) => config,
            Err(problems) => return Loaded::refused(problems),
        };
        // The rights depend on the class, so it can't be a placeholder.
        config.extend(given.get(CLASS).map(|class| (CLASS.to_owned(), class.clone())));
        settings.add_defaults(&mut config);
        let (connector, report) = Connector::read(CLASSES, &config);
        Loaded { connector, report, scrubber: Scrubber::new(given, &config) }
    }

    /// A stored connector, with its passwords.
    pub fn open(settings: &Settings, definition: &Definition) -> Loaded {
        settings
            .keys
            .open(definition)
            .map_or_else(|problem| Loaded::refused(vec![problem]), |given| Loaded::new(settings, &given))
    }

    fn refused(problems: Vec<Problem>) -> Loaded {
        Loaded { connector: None, report: Report { problems, ..Report::default() }, scrubber: Scrubber::default() }
    }

    /// Settings that were valid may be wrong on another worker, or after a change of a placeholder's file.
    pub fn connector(&self) -> Result<&Connector, Error> {
        let problems = || Vec::from_iter(self.report.problems.iter().map(Problem::to_string)).join("\n");
        self.connector.as_ref().ok_or_else(|| Error::Fatal(problems()))
    }
}

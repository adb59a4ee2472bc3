//! [`Application`]: a streams group as its coordinator describes it, and the topics that belong to it.

use crate::client::{Client, Failure, Scope, printable};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::streams_group_describe::{Request, response};

/// A streams group.
#[derive(Debug)]
pub struct Application {
    /// The coordinator's answer.
    pub group: response::Groups,
}

impl Application {
    /// Fails with GROUP_ID_NOT_FOUND if the group does not exist, or has another type.
    pub fn read(client: &mut Client, id: &str) -> Result<Application, Failure> {
        client.ask_coordinator(id, &Request { group_ids: vec![id.into()], ..Request::default() }, |mut answer| {
            let group = answer.groups.pop().ok_or_else(|| Failure::unmentioned(format_args!("group {id}")))?;
            Failure::check(group.error_code, group.error_message.as_ref(), || format!("group {id}"))?;
            Ok(Application { group })
        })
    }

    fn subtopologies(&self) -> impl Iterator<Item = &response::Subtopologies> {
        self.group.topology.iter().flat_map(|topology| &topology.subtopologies).flatten()
    }

    /// The topics that other programs write, and this one reads.
    pub fn sources(&self) -> impl Iterator<Item = &Text> {
        self.subtopologies().flat_map(|one| &one.source_topics)
    }

    fn repartitioned(&self) -> impl Iterator<Item = &Text> {
        self.subtopologies().flat_map(|one| &one.repartition_source_topics).map(|topic| &topic.name)
    }

    /// The changelog and repartition topics. A client can call any topic internal, so only names that Kafka Streams gives count.
    pub fn internal_topics(&self) -> Vec<String> {
        let changelogs = self.subtopologies().flat_map(|one| &one.state_changelog_topics).map(|topic| &topic.name);
        let is_own =
            |topic: &&Text| has_internal_name(&self.group.group_id, topic) && self.sources().all(|source| source != *topic);
        self.repartitioned().chain(changelogs).filter(is_own).map(Text::to_string).collect()
    }

    /// The sentence of Kafka's tool if the offsets of these topics can't be reset.
    pub fn why_no_reset(&self, topics: &[Scope]) -> Option<String> {
        let (name, state) = (printable(&self.group.group_id), printable(&self.group.group_state));
        if !self.group.members.is_empty() {
            return Some(format!(
                "Assignments can only be reset if the group '{name}' is inactive, but the current state is {state}."
            ));
        }
        let is_foreign = |scope: &Scope| self.sources().chain(self.repartitioned()).all(|topic| *topic != scope.topic);
        topics.iter().any(is_foreign).then(|| format!("One or more topics are not part of the group '{name}'."))
    }
}

fn has_internal_name(group: &str, topic: &str) -> bool {
    let Some(rest) = topic.strip_prefix(group).filter(|rest| rest.starts_with('-')) else { return false };
    let is_of_join =
        ["-subscription-registration-", "-subscription-response-"].iter().any(|part| rest.to_lowercase().contains(part));
    rest.ends_with("-changelog") || rest.ends_with("-repartition") || is_of_join && rest.ends_with("-topic")
}

#[cfg(test)]
mod tests {
    use super::has_internal_name;

    #[test]
    fn only_the_names_that_kafka_streams_gives_are_internal() {
        for own in ["app-counts-changelog", "app-words-repartition", "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic"]
        {
            assert!(has_internal_name("app", own), "{own}");
        }
        for other in ["orders", "app-orders", "app-orders-topic", "apple-counts-changelog"] {
            assert!(!has_internal_name("app", other), "{other}");
        }
    }
}

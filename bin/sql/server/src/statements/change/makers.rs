//! Keeps a user who may only read a topic from changing the definitions that others have made for it.
//!
//! A query with a result needs no rule here: each statement about it needs Write on that result.

use crate::error::{ApiError, Code};
use crate::statements::Session;
use ottla_client::Target;
use ottla_client::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::security::Operation;
use ottla_sql_engine::{Applied, Catalog};

/// Each of these on a topic lets a user change all its streams and tables.
const CHANGES: [Operation; 3] = [Operation::Write, Operation::Alter, Operation::Delete];

pub fn authorize(session: &Session, catalog: &Catalog, applied: &Applied) -> Result<(), ApiError> {
    let Some(user) = &session.user.name else { return Ok(()) };
    let metastore = session.service.metastore();
    let controlled = applied.paused.iter().chain(&applied.resumed).filter_map(|id| catalog.query(id));
    let of_source_tables = controlled.filter(|query| query.plan.sink.is_none()).filter_map(|query| query.creates.as_ref());
    let named = applied.entity.rsplit_once('/').map(|(definition, _)| definition.to_owned());
    if let Some(log) = catalog.built_in()
        && named.as_ref().is_some_and(|named| ["stream", "table"].iter().any(|kind| *named == format!("{kind}/`{}`", log.name)))
        && !may_alter_cluster(session)?
    {
        let need = format!("For that, user {user} needs an ACL for Alter on the cluster. Choose another name.");
        return Err(
            Code::TopicDenied.error(format!("The name {} would hide the processing log from all users. {need}", log.name))
        );
    }
    for definition in named.into_iter().chain(of_source_tables.map(|name| format!("table/`{name}`"))) {
        let Some(maker) = metastore.makers.get(&definition).filter(|maker| maker.as_ref() != Some(user)) else { continue };
        let Some((kind, name)) = definition.split_once('/') else { continue };
        let denied = |need: &str| {
            Code::TopicDenied.error(format!("Another user has made the {kind} {name}. To change it, user {user} needs {need}."))
        };
        if kind == "type" {
            if maker.is_some() && catalog.custom_type(name).is_some() && !may_alter_cluster(session)? {
                return Err(denied("an ACL for Alter on the cluster"));
            }
        } else if let Some(source) = catalog.source(name.trim_matches('`')) {
            let topics = session.user.topics(Some(&[&source.topic]))?;
            if !topics.iter().flat_map(|topic| &topic.operations).any(|operation| CHANGES.contains(operation)) {
                return Err(denied(&format!("an ACL for Write on topic {}", source.topic)));
            }
        }
    }
    Ok(())
}

fn may_alter_cluster(session: &Session) -> Result<bool, ApiError> {
    let request = DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    let answer = session.user.ask(|client| client.persist(|client| client.ask(Target::Any, &request)))?;
    Ok(answer.cluster_authorized_operations >> Operation::Alter as i32 & 1 == 1)
}

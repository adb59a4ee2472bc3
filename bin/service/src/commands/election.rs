//! Keeps the server in its service's consumer group. The member that owns the command topic's partition takes over.
//!
//! The `range` assignor gives the partition to the lowest member id, which begins with the client id. The client id has the time
//! at which the server joined. So a server that joins later does not displace the active one.

use super::{CommandWriter, Follower, Metastore};
use crate::error::Error;
use crate::threads::Flag;
use crate::topics;
use ottla_client::{ClassicMember, Client, Member, Standing};
use ottla_system::datetime::now_ms;
use slog::{info, warn};
use std::sync::Arc;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Runs until the server stops or `ended` is set.
pub fn campaign<F: Follower>(service: &F, ended: &Flag) {
    let node = service.node();
    let topic = &node.command_topic;
    while !ended.is_set() && !node.stopping.is_set() {
        let mut member = ClassicMember::new(topic).with_session_timeout(node.session_timeout);
        member.subscribe([topic.as_str().into()].into());
        let mut client = node.own.client().named(&format!("{}-{:015}", node.server.product.client_id(), now_ms()));
        node.update(|view| view.is_in_group = true);
        let problem = take_part(service, &mut member, &mut client, ended).err().map(|error| error.message);
        client.finish();
        // The session timeout removes a member that can't leave.
        let _ = member.leave(&mut client);
        node.update(|view| (view.is_in_group, view.election_problem) = (false, problem));
        ended.wait(RETRY_PAUSE);
    }
}

/// Returns when the server must leave the group.
fn take_part<F: Follower>(service: &F, member: &mut ClassicMember, client: &mut Client, ended: &Flag) -> Result<(), Error> {
    let node = service.node();
    let (mut is_chosen, mut must_join, mut term) = (false, true, None);
    loop {
        // A server that was frozen finds another one active. It joins again as the youngest member.
        if ended.is_set() || term.as_ref().is_some_and(|term: &String| *term != node.metastore().term()) {
            return Ok(());
        }
        if must_join {
            is_chosen = member.join(client)?.values().any(|partitions| partitions.contains(&0));
        }
        if is_chosen {
            term = Some(node.view().active_writer().map_or_else(|| take_over(service), Ok)?.term.clone());
        }
        node.update(|view| view.election_problem = None);
        if node.stopping.wait(LOOK_EVERY) {
            return Ok(());
        }
        must_join = member.standing(client)? == Standing::Rebalance;
    }
}

fn take_over<F: Follower>(service: &F) -> Result<Arc<CommandWriter>, Error> {
    let node = service.node();
    let writer = Arc::new(CommandWriter::start(node.server.product, node.own.client(), &node.command_topic)?);
    node.update(|view| view.writer = Some(writer.clone()));
    node.commit(&writer, &F::Metastore::takeover(writer.term.clone(), node.advertised.to_string()))?;
    info!(node.log, "this server is active");
    if let Err(failure) = topics::keep_all_records(&node.own, &node.command_topic) {
        warn!(node.log, "the server can't turn off the retention of its command topic"; "reason" => %failure);
    }
    service.after_takeover();
    Ok(writer)
}

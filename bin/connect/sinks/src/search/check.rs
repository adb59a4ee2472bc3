//! Finds what would keep the search sink from running, and changes nothing.

use super::checkpoint::{OFFSETS_INDEX, Stored};
use super::client::{Answer, Client, segment};
use super::index;
use ottla_connect_runtime::{Findings, Result};

/// No document has this term, so the delete only shows whether the user may write. Unlike a write, it creates no index.
const DELETE_NOTHING: &str = "_doc/ottla-connect-check?if_seq_no=0&if_primary_term=9223372036854775807";

pub(super) async fn check(client: &Client, findings: &mut Findings) -> Result<()> {
    Stored::read(client).await?;
    let mut indices = vec![OFFSETS_INDEX.to_owned()];
    for topic in &client.options.topics {
        match index::name(topic) {
            Ok(index) => indices.push(index),
            Err(error) => findings.problem("topics", format!("{error}.")),
        }
    }
    for index in indices {
        let answer = Answer::of(&client.call("DELETE", &format!("/{}/{DELETE_NOTHING}", segment(index.as_bytes())), b"").await?);
        if answer.status == 403 {
            findings.problem("connection.username", format!("The sink can't write to {index}: {}.", answer.explained()));
        }
    }
    Ok(())
}

//! InitProducerId: gives a producer its id and epoch.
//!
//! An idempotent producer without a transactional id gets a new producer id from this broker's block of ids, with epoch 0. A
//! producer with a transactional id gets that id's producer id from the transaction coordinator, with the next epoch.
//!
//! Source: Kafka `KafkaApis.handleInitProducerIdRequest`, KIP-98, KIP-360. Tests compare with the recorded answers of a real
//! Kafka: the cases `init-*` in `tests/golden`.

use super::View;
use super::questions::{Answers, Question, Questions, fenced, only_transaction, to_transaction};
use crate::coordinator::transaction::{self, Producer};
use crate::ids::LogId;
use crate::protocol::ErrorCode;
use crate::protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};

/// The first version with PRODUCER_FENCED.
const FENCED_FROM: i16 = 4;

/// Asks the controller or the coordinator of the transactional id.
pub(crate) fn questions(view: &View<'_>, request: &InitProducerIdRequest) -> Questions {
    let allowed = match &request.transactional_id {
        Some(id) => view.require(ResourceType::TransactionalId, id),
        // WRITE on any topic is enough for this (KIP-679).
        None => view.allow(Operation::IdempotentWrite, ResourceType::Cluster, CLUSTER_NAME),
    };
    if let Err(error) = allowed {
        return vec![(Err(error), Question::ProducerId)];
    }
    let (has_id, has_epoch) = (request.producer_id != -1, request.producer_epoch != -1);
    if has_id != has_epoch {
        return vec![(Err(ErrorCode::InvalidRequest), Question::ProducerId)];
    }
    let Some(id) = &request.transactional_id else {
        // Kafka ignores the timeout and the former producer id, too, if there is no transactional id.
        return vec![(Ok(LogId::CONTROLLER), Question::ProducerId)];
    };
    let is_timeout_legal = (1..=view.settings.transaction_max_timeout_ms).contains(&request.transaction_timeout_ms);
    if !id.is_empty() && !is_timeout_legal {
        return vec![(Err(ErrorCode::InvalidTransactionTimeout), Question::ProducerId)];
    }
    let question = transaction::Question::Init {
        transactional_id: id.clone(),
        timeout_ms: request.transaction_timeout_ms,
        former: has_id.then_some(Producer { id: request.producer_id, epoch: request.producer_epoch }),
    };
    vec![to_transaction(view, id, question)]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, _request: &InitProducerIdRequest, answers: Answers) -> InitProducerIdResponse {
    let (error, producer) = match only_transaction(answers) {
        Ok(producer) => (ErrorCode::None, producer),
        Err(error) => (fenced(view, error, FENCED_FROM), Producer { id: -1, epoch: -1 }),
    };
    InitProducerIdResponse {
        error_code: error.code(),
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        ..InitProducerIdResponse::default()
    }
}

//! [`Pipeline`]: the converters and transforms between a connector's records and the bytes in a topic.

use crate::bad_record::Fault;
use crate::limits::{REGISTRY_ANSWER_BYTES_MAX, SILENCE_MAX};
use crate::{Error, HttpRequest, Io, Result, Tls, outage};
use ottla_base::record::Draft;
use ottla_client_core::{Found, Producer, TopicPartition};
use ottla_connect_data::{Chain, ConvertError, Converter, Data, Header, Part, Record, RegistryError, RegistryRequest, Settings};
use std::time::Duration;

/// A server of the registry may learn a schema so long after a sink has read a record with its id.
const REGISTRY_LAG: Duration = Duration::from_secs(30);
const REGISTRY_PAUSE: Duration = Duration::from_secs(1);

/// A record as a topic has it.
#[derive(Clone, Default, Debug)]
pub(crate) struct RawRecord {
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
    pub(crate) headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl RawRecord {
    pub(crate) fn of(Found { timestamp, record, .. }: &Found<'_>) -> RawRecord {
        let headers = record.headers.clone().map(|(name, value)| (name.to_vec(), value.map(Vec::from))).collect();
        RawRecord { timestamp: *timestamp, key: record.key.map(Vec::from), value: record.value.map(Vec::from), headers }
    }

    /// About the memory of its content.
    pub(crate) fn bytes(&self) -> usize {
        let length = |part: &Option<Vec<u8>>| part.as_ref().map_or(0, Vec::len);
        let headers: usize = self.headers.iter().map(|header| size_of_val(header) + header.0.len() + length(&header.1)).sum();
        length(&self.key) + length(&self.value) + headers
    }

    /// Tells it from another record at its offset. Checkpoints store it, so it must not change.
    pub(crate) fn checksum(&self) -> u32 {
        let (key, value) = (self.key.as_deref().unwrap_or_default(), self.value.as_deref().unwrap_or_default());
        crc_fast::crc32_iscsi(&[&self.timestamp.to_be_bytes(), key, value].concat())
    }

    pub(crate) fn add_to(&self, producer: &mut Producer, at: TopicPartition) -> Result<()> {
        let headers = Vec::from_iter(self.headers.iter().map(|(name, value)| (&name[..], value.as_deref())));
        let draft =
            Draft { timestamp: self.timestamp, key: self.key.as_deref(), value: self.value.as_deref(), headers: &headers };
        Ok(producer.add(at, &draft).map(drop)?)
    }
}

/// A converter has not finished a part of a record.
pub(crate) struct Unconverted(Part, ConvertError);

#[derive(Clone)]
pub(crate) struct Pipeline {
    key: Converter,
    value: Converter,
    header: Converter,
    chain: Chain,
    /// When a sink has read the records that it converts.
    pub(crate) read_at: Duration,
    /// The URLs of the last schema for which it has waited in vain.
    unknown: Vec<String>,
}

impl Pipeline {
    pub(crate) fn read(settings: &mut Settings) -> Pipeline {
        let [key, value, header] = [Part::Key, Part::Value, Part::Header].map(|part| Converter::read(settings, part));
        Pipeline { key, value, header, chain: Chain::read(settings), read_at: Duration::ZERO, unknown: Vec::new() }
    }

    pub(crate) fn read_for_sink(settings: &mut Settings) -> Pipeline {
        let mut pipeline = Pipeline::read(settings);
        pipeline.chain.adapt_to_sink(settings);
        pipeline
    }

    /// The topic after the transforms, unless it depends on the record.
    pub(crate) fn route(&self, topic: &str) -> Option<String> {
        self.chain.route(topic)
    }

    /// `None` if a transform drops the record.
    pub(crate) fn transform(&mut self, io: &Io, record: Record) -> Result<Option<Record>, Fault> {
        let result = self.chain.apply(record);
        if let Some(warning) = self.chain.take_warning() {
            io.warn(&warning);
        }
        result.map_err(|error| Fault::new("TRANSFORMATION", error.class, &error))
    }

    pub(crate) fn encode(&mut self, record: &Record, now_ms: i64) -> Result<RawRecord, Unconverted> {
        let mut encode =
            |part, data: &Data| self.converter(part).encode(&record.topic, data).map_err(|why| Unconverted(part, why));
        let (key, value) = (encode(Part::Key, &record.key)?, encode(Part::Value, &record.value)?);
        let headers = record.headers.iter().map(|it| Ok((it.name.as_bytes().to_vec(), encode(Part::Header, &it.data)?)));
        Ok(RawRecord { timestamp: record.timestamp.unwrap_or(now_ms), key, value, headers: headers.collect::<Result<_, _>>()? })
    }

    pub(crate) fn decode(&mut self, at: &TopicPartition, offset: i64, raw: &RawRecord) -> Result<Record, Unconverted> {
        let mut decode = |part, bytes: &Option<Vec<u8>>| {
            self.converter(part).decode(&at.topic, bytes.as_deref()).map_err(|why| Unconverted(part, why))
        };
        let mut record = Record::new(at.topic.as_str().into(), decode(Part::Key, &raw.key)?, decode(Part::Value, &raw.value)?);
        for (name, value) in &raw.headers {
            record.headers.push(Header::new(&String::from_utf8_lossy(name), decode(Part::Header, value)?));
        }
        let timestamp = Some(raw.timestamp).filter(|timestamp| *timestamp >= 0);
        Ok(Record { partition: Some(at.partition), offset: Some(offset), timestamp, ..record })
    }

    /// The fault of the record, unless only the schema registry is needed.
    pub(crate) fn fault(&mut self, Unconverted(part, why): &Unconverted) -> Option<Fault> {
        let ConvertError::Bad(reason) = why else { return None };
        Some(self.blame(*part, reason))
    }

    /// Repeats a conversion until it has all that it needs from the schema registry. The converter limits a schema's references.
    pub(crate) async fn convert<T>(
        &mut self,
        io: &Io,
        attempt: impl Fn(&mut Pipeline) -> Result<T, Unconverted>,
    ) -> Result<Result<T, Fault>> {
        loop {
            match attempt(self) {
                Ok(converted) => return Ok(Ok(converted)),
                Err(Unconverted(part, ConvertError::Bad(reason))) => return Ok(Err(self.blame(part, &reason))),
                Err(Unconverted(part, ConvertError::Needs(request))) => {
                    let Some(fault) = self.ask_registry(io, part, &request).await? else { continue };
                    if request.urls == self.unknown || io.now() >= self.read_at + REGISTRY_LAG {
                        self.unknown.clone_from(&request.urls);
                        return Ok(Err(fault));
                    }
                    outage::note(io, "the schema registry does not know the schema of a record yet");
                    io.sleep(REGISTRY_PAUSE).await?;
                    io.check_stop()?;
                }
            }
        }
    }

    /// There is a fault only if each server says that it lacks the schema.
    async fn ask_registry(&mut self, io: &Io, part: Part, request: &RegistryRequest) -> Result<Option<Fault>> {
        let headers = Vec::from_iter(request.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let (tls, mut cause, mut fault) = (Tls::default(), None, None);
        for url in &request.urls {
            let call = HttpRequest {
                method: request.method,
                url,
                headers: &headers,
                body: &request.body,
                tls: &tls,
                answer_bytes_max: REGISTRY_ANSWER_BYTES_MAX,
                patience: SILENCE_MAX,
            };
            match io.http(&call).await.map(|answer| self.converter(part).answer(request, answer.status, &answer.body)) {
                Ok(Ok(())) => return Ok(None),
                Ok(Err(RegistryError::Bad(reason))) => fault = Some(self.blame(part, &reason)),
                Ok(Err(RegistryError::Refused(why))) => return Err(Error::Fatal(why)),
                Ok(Err(RegistryError::Outage(why))) => cause = Some(why),
                Err(Error::Outage(why)) => cause = Some(format!("the schema registry: {why}")),
                Err(end) => return Err(end),
            }
        }
        cause.map_or(Ok(fault), |cause| Err(Error::Outage(cause)))
    }

    fn converter(&mut self, part: Part) -> &mut Converter {
        match part {
            Part::Key => &mut self.key,
            Part::Value => &mut self.value,
            Part::Header => &mut self.header,
        }
    }

    fn blame(&mut self, part: Part, reason: &dyn std::fmt::Display) -> Fault {
        let stage = match part {
            Part::Key => "KEY_CONVERTER",
            Part::Value => "VALUE_CONVERTER",
            Part::Header => "HEADER_CONVERTER",
        };
        Fault::new(stage, self.converter(part).class(), reason)
    }
}

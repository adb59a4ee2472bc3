//! What the tests share: settings from text, and a registry in memory.

use ottla_connect_data::{Chain, Config, ConvertError, Converter, Data, Part, Settings};
use serde_json::{Value as Json, json};

pub const AVRO: &str = "value.converter=AvroConverter value.converter.schema.registry.url=http://registry";

/// Of pairs such as `a=1 b=2`.
pub fn config(pairs: &str) -> Config {
    pairs.split_whitespace().map(|pair| pair.split_once('=').unwrap()).map(|(name, value)| (name.into(), value.into())).collect()
}

fn read<T>(pairs: &str, reader: fn(&mut Settings) -> T) -> T {
    let mut settings = Settings::new(&config(pairs));
    let result = reader(&mut settings);
    assert_eq!(settings.finish().problems, []);
    result
}

pub fn converter(pairs: &str) -> Converter {
    read(pairs, |settings| Converter::read(settings, Part::Value))
}

pub fn chain(pairs: &str) -> Chain {
    read(pairs, Chain::read)
}

pub fn loose(json: &str) -> Data {
    Data::schemaless(ottla_connect_data::json::parse(json.as_bytes()).unwrap())
}

#[track_caller]
pub fn assert_says(text: impl std::fmt::Debug, part: &str) {
    assert!(format!("{text:?}").contains(part), "{text:?} lacks {part:?}");
}

/// The place of an entry is its id, and also its version in any subject.
#[derive(Default)]
pub struct Registry {
    pub entries: Vec<Json>,
    pub calls: Vec<String>,
}

impl Registry {
    /// Registers a schema, and gives a record with its id.
    pub fn record(&mut self, schema: &Json, payload: &[u8]) -> Vec<u8> {
        self.entries.push(json!({"schema": schema.to_string()}));
        [&[0][..], &(self.entries.len() as u32 - 1).to_be_bytes(), payload].concat()
    }

    pub fn encode(&mut self, converter: &mut Converter, topic: &str, data: &Data) -> Result<Option<Vec<u8>>, String> {
        loop {
            match converter.encode(topic, data) {
                Ok(bytes) => return Ok(bytes),
                Err(error) => self.serve(converter, error)?,
            }
        }
    }

    pub fn decode(&mut self, converter: &mut Converter, bytes: Option<&[u8]>) -> Result<Data, String> {
        loop {
            match converter.decode("t", bytes) {
                Ok(data) => return Ok(data),
                Err(error) => self.serve(converter, error)?,
            }
        }
    }

    fn serve(&mut self, converter: &mut Converter, error: ConvertError) -> Result<(), String> {
        let request = match error {
            ConvertError::Bad(error) => return Err(error.0),
            ConvertError::Needs(request) => request,
        };
        self.calls.push(format!("{request:?}"));
        let (status, answer) = if request.method == "POST" {
            self.entries.push(serde_json::from_slice(&request.body).unwrap());
            (200, json!({"id": self.entries.len() - 1}))
        } else {
            let id: usize = request.urls[0].split(['/', '?']).find_map(|part| part.parse().ok()).unwrap();
            self.entries.get(id).map_or((404, json!({"error_code": 40403})), |entry| (200, entry.clone()))
        };
        converter.answer(&request, status, answer.to_string().as_bytes()).map_err(|error| format!("{error:?}"))
    }
}

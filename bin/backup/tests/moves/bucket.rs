//! [`Bucket`]: a command's access to the simulator's faulty store. A request that has left takes effect without its process.

use crate::agenda::{Agenda, MS};
use crate::sites::Deeds;
use bytes::Bytes;
use futures_channel::oneshot::channel;
use ottla_backup::host::{Objects, Stored};
use ottla_sim::store::{SimStore, is_within};
use ottla_store::{Listed, Place, SegmentObject, StoreError, checksum};
use std::sync::{Arc, Mutex};

pub const MANIFESTS: &str = "backups/manifests/";

/// Whether the store has this manifest, and no tombstone of it.
pub fn is_listed(store: &SimStore, id: &str) -> bool {
    let (name, tombstone) = (format!("{MANIFESTS}{id}"), format!("{MANIFESTS}{id}.deleted-"));
    !id.contains('.') && store.objects.contains_key(&name) && !store.objects.keys().any(|other| other.starts_with(&tombstone))
}

#[derive(Debug)]
pub struct Bucket {
    pub agenda: Agenda,
    pub store: Arc<Mutex<SimStore>>,
    pub place: Place,
    /// It repeats a failed request for this time, as the client of a real bucket does.
    pub patience_us: u64,
    pub deeds: Arc<Mutex<Deeds>>,
}

impl Bucket {
    /// `effect` gets the draw for the damage of a read.
    async fn operate<T: Send + 'static>(
        &self,
        name: &str,
        effect: impl FnOnce(&mut SimStore, Option<u64>) -> Result<T, StoreError> + Clone + Send + 'static,
    ) -> Result<T, StoreError> {
        let (deadline_us, mut pause_us) = (self.agenda.now_us() + self.patience_us, 100 * MS);
        loop {
            self.deeds.lock().unwrap().steps += 1;
            let fate = self.store.lock().unwrap().draw_fate_of(self.agenda.now_us(), name, true);
            let ((answer, answered), store, effect) = (channel(), self.store.clone(), effect.clone());
            if let Some(us) = fate.effect_us {
                self.agenda.after(us, move || drop(answer.send(effect(&mut store.lock().unwrap(), fate.damage))));
            }
            let result = if fate.fails { None } else { answered.await.ok() };
            self.agenda.sleep(fate.answer_us).await;
            if result.is_some() || self.agenda.now_us() + pause_us > deadline_us {
                return result.unwrap_or_else(|| Err(StoreError::Failed(format!("{}: no answer", self.place))));
            }
            self.agenda.sleep(pause_us).await;
            pause_us *= 2;
        }
    }

    async fn read(&self, name: &str, may_be_damaged: bool) -> Result<Bytes, StoreError> {
        let (own, deeds) = (name.to_owned(), self.deeds.clone());
        let effect = move |store: &mut SimStore, damage: Option<u64>| {
            let whole = store.objects.get(&own).cloned();
            let read = match (&whole, damage) {
                (Some(bytes), Some(pick)) if may_be_damaged => store.damaged(bytes, pick),
                _ => whole.clone(),
            };
            deeds.lock().unwrap().has_read_damage |= read != whole;
            read.ok_or(StoreError::Missing(own))
        };
        self.operate(name, effect).await
    }
}

impl Objects for Bucket {
    fn place(&self) -> &Place {
        &self.place
    }

    fn put<'a>(&'a self, name: &'a str, parts: Vec<Bytes>) -> Stored<'a, ()> {
        if let Some(id) = name.strip_prefix(MANIFESTS).filter(|id| !id.contains('.')) {
            self.deeds.lock().unwrap().published = Some(id.to_owned());
        }
        let (own, bytes) = (name.to_owned(), Bytes::from(parts.concat()));
        Box::pin(self.operate(name, |store, _| {
            store.objects.insert(own, bytes);
            Ok(())
        }))
    }

    fn get<'a>(&'a self, name: &'a str, _: u64) -> Stored<'a, Bytes> {
        Box::pin(self.read(name, false))
    }

    fn get_segment<'a>(&'a self, folder: &'a str, object: &'a SegmentObject) -> Stored<'a, Bytes> {
        Box::pin(async {
            let name = object.name(folder);
            let bytes = self.read(&name, true).await?;
            if checksum(std::slice::from_ref(&bytes)) == object.checksum { Ok(bytes) } else { Err(StoreError::Damaged(name)) }
        })
    }

    fn length<'a>(&'a self, name: &'a str) -> Stored<'a, u64> {
        Box::pin(async { Ok(self.read(name, false).await?.len() as u64) })
    }

    fn delete<'a>(&'a self, names: &'a [String]) -> Stored<'a, ()> {
        let names = names.to_vec();
        Box::pin(self.operate("", move |store, _| {
            store.objects.retain(|name, _| !names.contains(name));
            Ok(())
        }))
    }

    fn list<'a>(&'a self, folder: &'a str) -> Stored<'a, Vec<Listed>> {
        let own = folder.to_owned();
        Box::pin(self.operate(folder, move |store, _| {
            let found = store.objects.iter().filter(|(name, _)| is_within(name, &own));
            Ok(found.map(|(name, bytes)| Listed { name: name.clone(), length: bytes.len() as u64 }).collect())
        }))
    }

    fn children<'a>(&'a self, folder: &'a str) -> Stored<'a, Vec<String>> {
        let own = folder.to_owned();
        Box::pin(self.operate(folder, move |store, _| Ok(store.children(&own).into_iter().map(str::to_owned).collect())))
    }
}

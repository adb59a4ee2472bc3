//! Gives a new log its data folder. A log in a further folder needs a directory there, and then a link in the first folder.
//!
//! Each step runs on the threads of the folder that it changes, so a stalled folder holds up no other one. Further operations of
//! the log wait until its place is certain.

use super::{Absent, Folders};
use crate::disk::links::Link;
use crate::disk::{is_no_room, sync_folder};
use ottla_core::disk::{DiskAction, DiskOp};
use ottla_core::ids::{DiskId, LogId};
use std::{fs, io};

/// Work that waits until a new log has its folder.
#[derive(Debug, Default)]
pub(super) struct Creation {
    pub held: Vec<DiskOp>,
    pub move_to: Option<usize>,
}

/// A `CreateLog` on its way.
pub(super) struct NewLog {
    pub id: DiskId,
    pub log_id: LogId,
    pub label: String,
}

impl NewLog {
    fn name(&self) -> String {
        crate::disk::layout::log_name(self.log_id, &self.label)
    }
}

impl Folders {
    pub(super) fn create(&mut self, new: NewLog) {
        self.creations.insert(new.log_id, Creation::default());
        let Some(Absent { name, .. }) = self.absent.remove(&new.log_id) else { return self.make_directory(new) };
        // Rare, and it has to be durable first: the link would hide a new folder in the first one.
        let links = self.links.clone();
        let unlink = move || links.remove(&name).and_then(|()| links.sync());
        self.after(0, unlink, |folders, unlinked| match unlinked {
            Ok(()) => folders.make_directory(new),
            Err(error) => folders.first().report.failed(new.id, format!("the link of {} can't be removed: {error}", new.name())),
        });
    }

    fn roomiest(&self) -> usize {
        let rank = |place: &usize| {
            let one = &self.places[*place];
            let usable = one.gauge.volume().map_or(0, |volume| volume.usable_bytes);
            let is_open = !self.rules.is_cordoned(&one.spec.path);
            (is_open, !self.room.is_full(*place), usable / (one.logs.len() + one.coming + 1) as u64)
        };
        self.disks().filter(|(_, disk)| !disk.report.has_failed()).map(|(place, _)| place).max_by_key(rank).unwrap_or(0)
    }

    fn make_directory(&mut self, new: NewLog) {
        let place = if new.log_id == LogId::CONTROLLER { 0 } else { self.roomiest() };
        if place == 0 {
            return self.create_in_first(new);
        }
        let (folder, report) = (self.places[place].spec.root.join(new.name()), self.disk(place).report.clone());
        self.places[place].coming += 1;
        let make = move || fs::create_dir(folder);
        self.after(place, make, move |folders, made| {
            let Err(error) = made else { return folders.link(new, place) };
            folders.places[place].coming -= 1;
            if is_no_room(&error) {
                return folders.create_in_first(new);
            }
            report.broke(format!("{} can't be made: {error}", new.name()));
            folders.make_directory(new);
        });
    }

    fn link(&mut self, new: NewLog, place: usize) {
        let (links, link) = (self.links.clone(), Link { name: new.name(), folder_id: self.places[place].spec.id.clone() });
        self.after(0, move || links.add(&link), move |folders, linked| folders.linked(new, place, linked));
    }

    fn linked(&mut self, new: NewLog, place: usize, linked: io::Result<()>) {
        self.places[place].coming -= 1;
        let (id, name, root) = (new.id, new.name(), self.places[place].spec.root.clone());
        match linked {
            Ok(()) => self.adopt(new.log_id, &name, place),
            Err(error) if is_no_room(&error) => {
                // If the directory stays, the next start deletes it.
                self.tell(place, move |_| _ = fs::remove_dir(root.join(name)));
                return self.create_in_first(new);
            }
            Err(error) => return self.first().report.failed(id, format!("{} can't be linked: {error}", new.label)),
        }
        let (links, first) = (self.links.clone(), self.first().pool.clone());
        let finish = move || first.run(move |report| report.finish(id, "the link of a log", links.sync()));
        match &self.places[place].disk {
            Some(disk) => disk.pool.run(move |report| {
                sync_folder(&root).unwrap_or_else(|error| report.broke(format!("it can't be flushed: {error}")));
                finish();
            }),
            None => finish(),
        }
        self.end_creation(new.log_id);
    }

    fn create_in_first(&mut self, new: NewLog) {
        self.places[0].logs.insert(new.log_id, new.name());
        let NewLog { id, log_id, label } = new;
        self.disk(0).take(DiskOp { id, action: DiskAction::CreateLog { log_id, label } });
        self.end_creation(log_id);
    }

    fn end_creation(&mut self, log_id: LogId) {
        self.are_logs_new = true;
        let Creation { held, move_to } = self.creations.remove(&log_id).unwrap_or_default();
        move_to.into_iter().for_each(|to| self.want_move(log_id, to));
        held.into_iter().for_each(|operation| self.route(operation));
    }
}

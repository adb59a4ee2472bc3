//! `ottla tiered verify`: reads all objects in a place, and needs no cluster.

use super::Survey;
use super::folders::{Folder, selected};
use super::segments::Segments;
use super::walk::{Step, Walk, offsets_text};
use crate::backup::repository::PATIENCE;
use crate::error::Result;
use crate::host::{self, Store, say};
use crate::progress::{Progress, size, warn};
use ottla_store::StoreError;
use ottla_tools::cli::output::{Report, Section};
use std::ops::Range;

#[derive(Clone, PartialEq, Eq, Debug)]
struct Finding {
    offsets: Range<i64>,
    state: &'static str,
    /// `None` for a gap between segments.
    object: Option<String>,
}

impl Survey {
    pub(super) async fn verify(self) -> Result<()> {
        let (store, progress) = (self.source.open(PATIENCE)?, Progress::new("verified"));
        let folders = selected(&store, self.cluster.as_deref(), &self.selection).await?;
        let sizes =
            self.threads.map(&folders, || (), async |(), folder| Ok(Segments::list(&store, folder).await?.bytes())).await?;
        let bytes = sizes.into_iter().fold(0, u64::saturating_add);
        progress.expect(bytes);
        let found =
            self.threads.map(&folders, || (), async |(), folder| lasting_findings(&store, folder, &progress).await).await?;
        let columns = &["cluster", "topic", "partition", "state", "first offset", "last offset", "object"];
        let (mut section, mut report) = (Section::new("missing or damaged objects", columns), Report::default());
        for (folder, findings) in folders.iter().zip(&found) {
            for Finding { offsets, state, object } in findings {
                section.row(vec![
                    folder.cluster.as_str().into(),
                    folder.topic.as_str().into(),
                    folder.partition.into(),
                    (*state).into(),
                    offsets.start.into(),
                    offsets.clone().next_back().into(),
                    object.clone().into(),
                ]);
            }
        }
        report.add(section);
        match found.iter().map(Vec::len).sum::<usize>() {
            0 if bytes == 0 => Err(format!("{} has no tiered objects to verify", store.place()).into()),
            0 => {
                host::report(&self.print, &report)?;
                say!("Read {}. Only `ottla damage scrub` notices if a partition lacks its first or last segments.", size(bytes));
                Ok(())
            }
            count => {
                host::report(&self.print, &report)?;
                Err(format!("{} is damaged in {count} place(s)", store.place()).into())
            }
        }
    }
}

/// A running cluster uploads and deletes meanwhile. So if the folder has changed, a finding counts only if a second pass has it too.
async fn lasting_findings(store: &Store, folder: &Folder, progress: &Progress) -> Result<Vec<Finding>> {
    let segments = Segments::read(store, folder).await?;
    let mut found = findings(store, folder, &segments, progress).await?;
    if !found.is_empty() {
        let now = Segments::read(store, folder).await?;
        if now != segments {
            let again = findings(store, folder, &now, progress).await?;
            found.retain(|finding| again.contains(finding));
        }
    }
    Ok(found)
}

async fn findings(store: &Store, folder: &Folder, segments: &Segments, progress: &Progress) -> Result<Vec<Finding>> {
    let (mut found, mut named_end) = (Vec::new(), 0);
    let mut walk = Walk::new(segments, Some(store));
    while let Some(step) = walk.next().await? {
        match step {
            Step::Batches(batches, _) => {
                let bytes = batches.iter().map(|batch| batch.bytes.len() as u64).sum();
                progress.advance(bytes, bytes);
            }
            Step::Fault(offsets, fault) => {
                let (state, name) = match fault {
                    StoreError::Missing(name) => ("missing", name),
                    StoreError::Damaged(name) => ("damaged", name),
                    StoreError::Exists(_) | StoreError::Failed(_) => return Err(fault.into()),
                };
                if name.ends_with(".log") {
                    named_end = offsets.end.max(named_end);
                }
                found.push(Finding { offsets, state, object: Some(name) });
            }
            Step::Gap(gap) if gap.end <= named_end => {}
            Step::Gap(gap) => found.push(Finding { offsets: gap.start.max(named_end)..gap.end, state: "missing", object: None }),
            Step::LeftOut(offsets, why) => {
                warn(format!("{}: objects with the {} are left out: {why}", folder.path, offsets_text(&offsets)));
            }
        }
    }
    Ok(found)
}

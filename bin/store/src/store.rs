//! Writes, reads, lists and deletes the objects of a place.
//!
//! Each call blocks its thread, so no async task may make one. Several threads may share a store. Names are relative to the
//! place, with `/` between their parts. An object appears whole or not at all, and is durable when its write returns.

use crate::download::Downloads;
use crate::folders::Folders;
use crate::{Place, StoreError, StoreSettings, bucket};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode};
use std::sync::Arc;
use std::{fs, io};
use tokio::runtime::{Builder, Runtime};

/// The objects of one place. A clone shares the connections.
#[derive(Clone)]
pub struct Store(Arc<Shared>);

struct Shared {
    settings: StoreSettings,
    objects: Box<dyn ObjectStore>,
    downloads: Downloads,
    folders: Folders,
    /// `None` only while the store is dropped.
    runtime: Option<Runtime>,
}

/// An object in a listing.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Listed {
    /// The whole name.
    pub name: String,
    /// Size in bytes.
    pub length: u64,
}

impl Store {
    /// Opens a place that exists. Sends no request to a bucket.
    ///
    /// # Errors
    /// If the folder is missing, or the client can't be made.
    pub fn open(settings: &StoreSettings) -> Result<Store, StoreError> {
        check_folder(&settings.place)?;
        let objects: Box<dyn ObjectStore> = match &settings.place {
            Place::Folder(path) => {
                let folder = LocalFileSystem::new_with_prefix(path).map_err(|error| failure(settings, &error))?;
                Box::new(folder.with_fsync(true).with_automatic_cleanup(true))
            }
            Place::Bucket { bucket, prefix } => {
                let client = bucket::client(bucket, settings).map_err(|error| failure(settings, &error))?;
                Box::new(PrefixStore::new(client, prefix.as_str()))
            }
        };
        let runtime = Builder::new_multi_thread().worker_threads(2).thread_name("store").enable_all().build();
        let runtime = Some(runtime.map_err(|error| failure(settings, &error))?);
        Ok(Store(Arc::new(Shared {
            settings: settings.clone(),
            objects,
            downloads: Downloads::default(),
            folders: Folders::default(),
            runtime,
        })))
    }

    /// Opens a place. Creates a missing folder, for its owner only. A bucket must exist.
    ///
    /// # Errors
    /// If the folder or the client can't be made.
    pub fn create(settings: &StoreSettings) -> Result<Store, StoreError> {
        if let Place::Folder(path) = &settings.place {
            create_folder(path).map_err(|error| failure(settings, &error))?;
        }
        Store::open(settings)
    }

    /// The place.
    #[must_use]
    pub fn place(&self) -> &Place {
        &self.0.settings.place
    }

    /// Writes an object, and replaces one of the same name.
    ///
    /// # Errors
    /// If the store fails.
    pub fn put(&self, name: &str, parts: Vec<Bytes>) -> Result<(), StoreError> {
        self.write(name, parts, PutMode::Overwrite)
    }

    /// Writes an object, unless one has this name.
    ///
    /// # Errors
    /// If the object exists, or the store fails.
    pub fn put_new(&self, name: &str, parts: Vec<Bytes>) -> Result<(), StoreError> {
        self.write(name, parts, PutMode::Create)
    }

    fn write(&self, name: &str, parts: Vec<Bytes>, mode: PutMode) -> Result<(), StoreError> {
        let payload = parts.into_iter().collect();
        // A write can't miss its object. The 404 is about something else, such as the key of the encryption.
        let explain = |error| if is_missing(&error) { Error::Generic { store: "S3", source: Box::new(error) } } else { error };
        self.run(name, async |path| self.0.objects.put_opts(&path, payload, mode.into()).await.map(drop).map_err(explain))?;
        self.on_disk(|root| self.0.folders.sync_written(root, name))
    }

    /// Reads an object. One that is larger than `bytes_max` counts as damaged.
    ///
    /// # Errors
    /// If the object is missing or too large, or the store fails.
    pub fn get(&self, name: &str, bytes_max: u64) -> Result<Bytes, StoreError> {
        self.get_with_checksum(name, bytes_max).map(|(bytes, _)| bytes)
    }

    /// As [`Store::get`], with the [`checksum`](crate::checksum) of the bytes that have arrived.
    ///
    /// # Errors
    /// If the object is missing or too large, or the store fails.
    pub fn get_with_checksum(&self, name: &str, bytes_max: u64) -> Result<(Bytes, u64), StoreError> {
        let bytes = self.run(name, async |path| {
            let found = self.0.objects.get(&path).await?;
            if found.meta.size > bytes_max { Ok(None) } else { self.0.downloads.read(found).await.map(Some) }
        })?;
        bytes.ok_or_else(|| StoreError::Damaged(name.to_string()))
    }

    /// The size of an object in bytes.
    ///
    /// # Errors
    /// If the object is missing, or the store fails.
    pub fn length(&self, name: &str) -> Result<u64, StoreError> {
        self.run(name, async |path| Ok(self.0.objects.head(&path).await?.size))
    }

    /// Deletes objects. Ignores missing ones.
    ///
    /// # Errors
    /// If the store fails. It may have deleted some of the objects.
    pub fn delete(&self, names: &[String]) -> Result<(), StoreError> {
        let paths: Vec<Result<Path, Error>> = names.iter().map(|name| Ok(Path::parse(name)?)).collect();
        self.run("", async |_| {
            let results: Vec<_> = self.0.objects.delete_stream(stream::iter(paths).boxed()).collect().await;
            results.into_iter().filter_map(Result::err).find(|error| !is_missing(error)).map_or(Ok(()), Err)
        })?;
        self.on_disk(|root| self.0.folders.sync_deleted(root, names))
    }

    /// All objects in `folder` and below it, ascending by name.
    ///
    /// # Errors
    /// If the store fails.
    pub fn list(&self, folder: &str) -> Result<Vec<Listed>, StoreError> {
        let mut all: Vec<Listed> = self.run(folder, async |path| {
            let found = self.0.objects.list(Some(&path));
            found.map_ok(|object| Listed { name: object.location.into(), length: object.size }).try_collect().await
        })?;
        all.sort();
        Ok(all)
    }

    /// The folders directly in `folder`, by the last part of their names, ascending.
    ///
    /// # Errors
    /// If the store fails.
    pub fn children(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let found = self.run(folder, async |path| self.0.objects.list_with_delimiter(Some(&path)).await)?;
        let mut names: Vec<String> = found.common_prefixes.iter().filter_map(Path::filename).map(str::to_string).collect();
        names.sort();
        Ok(names)
    }

    /// Deletes all objects in `folder` and below it. On a disk, the half-written files of a killed process go too.
    ///
    /// # Errors
    /// If `folder` is the whole place, or the store fails. It may have deleted some of the objects.
    pub fn delete_folder(&self, folder: &str) -> Result<(), StoreError> {
        let path = self.run(folder, async |path| Ok(path))?;
        match self.place() {
            place if path.is_root() => Err(StoreError::Failed(format!("{place}: a folder to delete needs a name"))),
            Place::Folder(root) => match fs::remove_dir_all(root.join(path.as_ref())) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failure(&self.0.settings, &error)),
                Ok(()) | Err(_) => self.on_disk(|root| self.0.folders.sync_deleted(root, &[folder.to_string()])),
            },
            Place::Bucket { .. } => self.run(folder, async |path| {
                let names = self.0.objects.list(Some(&path)).map_ok(|object| object.location).boxed();
                self.0.objects.delete_stream(names).try_for_each(async |_| Ok(())).await
            }),
        }
    }

    /// Does the work if the place is a folder.
    fn on_disk(&self, work: impl FnOnce(&std::path::Path) -> io::Result<()>) -> Result<(), StoreError> {
        let Place::Folder(root) = self.place() else { return Ok(()) };
        work(root).map_err(|error| failure(&self.0.settings, &error))
    }

    fn run<T>(&self, name: &str, work: impl AsyncFnOnce(Path) -> Result<T, Error>) -> Result<T, StoreError> {
        check_folder(self.place())?;
        let runtime = self.0.runtime.as_ref().expect("the runtime lives as long as the store");
        runtime.block_on(async { work(Path::parse(name)?).await }).map_err(|error| {
            if is_missing(&error) {
                StoreError::Missing(name.to_string())
            } else if matches!(error, Error::AlreadyExists { .. }) {
                StoreError::Exists(name.to_string())
            } else {
                failure(&self.0.settings, &error)
            }
        })
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Store").field(self.place()).finish()
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        // A plain drop of a runtime panics in an async task.
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

/// S3 answers 404 for a missing bucket too.
fn is_missing(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. }) && !error.to_string().contains("NoSuchBucket")
}

fn failure(settings: &StoreSettings, error: &(dyn std::error::Error + 'static)) -> StoreError {
    let mut text = error.to_string();
    // Only the innermost error says "connection refused" or "unknown issuer".
    let cause = std::iter::successors(Some(error), |error| error.source()).last().map(ToString::to_string);
    if let Some(cause) = cause.filter(|cause| !text.contains(cause)) {
        text = format!("{text}: {cause}");
    }
    StoreError::Failed(format!("{}: {}", settings.place, settings.redact(&text)))
}

/// A folder that has vanished, as one below an unmounted volume does, is a store that is away. It is not an empty store.
fn check_folder(place: &Place) -> Result<(), StoreError> {
    let Place::Folder(path) = place else { return Ok(()) };
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => Ok(()),
        Ok(_) => Err(StoreError::Failed(format!("{place} is not a folder"))),
        Err(error) => Err(StoreError::Failed(format!("the folder {place} can't be opened: {error}"))),
    }
}

fn create_folder(path: &std::path::Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    let path = std::path::absolute(path)?;
    let missing = path.ancestors().take_while(|folder| !folder.exists()).count();
    if missing > 0 {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
    }
    path.ancestors().skip(1).take(missing).try_for_each(|parent| fs::File::open(parent)?.sync_all())
}

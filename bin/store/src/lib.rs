//! Keeps objects in a folder or an S3 bucket, for backups and tiered storage.

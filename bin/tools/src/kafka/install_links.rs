//! `ottla install-links`: makes a link to this program for each of Kafka's tools.
//!
//! `ottla install-links` makes all links or none. Before it makes the first, it checks that no other file already has the name
//! of a link.

use crate::cli::Failed;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf, absolute};
use std::process::ExitCode;

/// The end of the command's help.
pub const EXAMPLES: &str = "\
Example:
  ottla install-links ~/.local/bin";

/// The command line of `ottla install-links`.
#[derive(Debug, clap::Args)]
pub struct InstallLinks {
    /// Folder in which to create a link to `ottla` for each Kafka command, such as kafka-topics. Add the folder to your PATH to
    /// run these commands by name.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

impl InstallLinks {
    /// Runs it.
    pub fn run(self) -> ExitCode {
        let program = std::env::current_exe().map_err(|error| Failed(format!("the program does not find its own file: {error}")));
        match program.and_then(|program| install(&program, &self.folder)) {
            Ok(folder) => {
                println!("Made links in {}, each also with .sh:", folder.display());
                super::names().for_each(|name| println!("  {name}"));
                let path = std::env::var_os("PATH").unwrap_or_default();
                if !std::env::split_paths(&path).any(|known| known == folder) {
                    println!("This folder is not in PATH: add it, or write the folder before the name.");
                }
                ExitCode::SUCCESS
            }
            Err(Failed(sentence)) => {
                eprintln!("error: {sentence}");
                ExitCode::FAILURE
            }
        }
    }
}

/// Makes the links and returns the absolute path of their folder.
fn install(program: &Path, folder: &Path) -> Result<PathBuf, Failed> {
    let failed = |path: &Path, error: std::io::Error| Failed(format!("{} can't be written: {error}", path.display()));
    let folder = absolute(folder).map_err(|error| failed(folder, error))?;
    fs::create_dir_all(&folder).map_err(|error| failed(&folder, error))?;
    let links: Vec<PathBuf> = super::names().flat_map(|name| [folder.join(name), folder.join(format!("{name}.sh"))]).collect();
    if let Some(foreign) = links.iter().find(|link| !is_free(program, link)) {
        return Err(Failed(format!(
            "{} is not a link to {}; remove it or choose another folder. No link was made",
            foreign.display(),
            program.display()
        )));
    }
    for link in &links {
        match fs::remove_file(link) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(failed(link, error)),
            Ok(()) | Err(_) => symlink(program, link).map_err(|error| failed(link, error))?,
        }
    }
    Ok(folder)
}

/// Whether the path is free, or a link to this program: also to a version of it in another folder.
fn is_free(program: &Path, link: &Path) -> bool {
    match fs::read_link(link) {
        Ok(target) => target.file_name() == program.file_name(),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn links_are_made_again_and_other_files_are_kept() {
        let folder = Scratch::new();
        install(Path::new("/old/ottla"), folder.path()).expect("an empty folder");
        install(Path::new("/new/ottla"), folder.path()).expect("a folder with own links");
        let count = fs::read_dir(folder.path()).expect("readable").count();
        assert_eq!(count, 2 * super::super::names().count());
        for name in super::super::names() {
            let link = folder.path().join(format!("{name}.sh"));
            assert_eq!(fs::read_link(&link).expect("a link"), Path::new("/new/ottla"));
            fs::remove_file(&link).expect("writable");
        }
        let last = super::super::names().last().expect("there are tools");
        let foreign = folder.path().join(last);
        fs::remove_file(&foreign).expect("writable");
        fs::write(&foreign, "mine").expect("writable");
        let Failed(refused) = install(Path::new("/new/ottla"), folder.path()).expect_err("a file of somebody else");
        assert!(refused.starts_with(&foreign.display().to_string()), "{refused}");
        assert_eq!(fs::read_to_string(&foreign).expect("kept"), "mine");
        assert_eq!(fs::read_dir(folder.path()).expect("readable").count(), super::super::names().count(), "no link was made");
    }
}

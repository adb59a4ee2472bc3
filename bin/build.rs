//! Embeds folders of files in the binary. Each folder becomes a table of paths and contents in `embedded.rs`. The build script
//! embeds Ottla's manual (the book) in the same way, after `book/offline/render.rs` has rendered it as HTML and text.

#[path = "book/offline/render.rs"]
mod book;

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The name of each table, and its folder in this package.
const FOLDERS: &[(&str, &str)] = &[("CONSOLE", "console")];

fn main() {
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    let mut code = String::new();
    for (name, folder) in FOLDERS {
        println!("cargo::rerun-if-changed={folder}");
        let root = package.join(folder);
        let mut files = Vec::new();
        collect(&root, &mut files);
        files.sort();
        writeln!(code, "/// The files of `bin/{folder}/`.\npub const {name}: &[(&str, &[u8])] = &[").expect("a string grows");
        for (number, file) in files.iter().enumerate() {
            let path = file.strip_prefix(&root).expect("the file is in its folder").display().to_string();
            fs::write(out.join(format!("{folder}-{number}")), content(file, &path)).expect("cargo's folder is writable");
            writeln!(code, "    ({path:?}, include_bytes!(\"{folder}-{number}\")),").expect("a string grows");
        }
        code.push_str("];\n");
    }
    println!("cargo::rerun-if-changed=book");
    code.push_str("/// The pages of the book as HTML and as text.\npub static BOOK: &[(&str, &[u8])] = &[\n");
    for (number, (path, bytes)) in book::files(&package.join("book")).into_iter().enumerate() {
        fs::write(out.join(format!("book-{number}")), bytes).expect("cargo's folder is writable");
        writeln!(code, "    ({path:?}, include_bytes!(\"book-{number}\")),").expect("a string grows");
    }
    code.push_str("];\n");
    fs::write(out.join("embedded.rs"), code).expect("cargo's folder is writable");
}

/// The bytes that a browser gets. Our scripts and styles lose their indentation and their lines of comments, which are 6 % of the
/// page's weight. The lines keep their numbers.
fn content(file: &Path, path: &str) -> Vec<u8> {
    let bytes = fs::read(file).expect("the file is readable");
    if !(path.ends_with(".js") || path.ends_with(".css")) || path.starts_with("vendor/") {
        return bytes;
    }
    let is_comment = |line: &[u8]| line.starts_with(b"// ") || (line.starts_with(b"/* ") && line.ends_with(b" */"));
    let lines = bytes
        .split(|byte| *byte == b'\n')
        .map(<[u8]>::trim_ascii_start)
        .map(|line| if is_comment(line) { &line[..0] } else { line });
    Vec::from_iter(lines).join(&b'\n')
}

/// Adds the files below a folder, except hidden ones.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        if entry.path().is_dir() { collect(&entry.path(), files) } else { files.push(entry.path()) }
    }
}

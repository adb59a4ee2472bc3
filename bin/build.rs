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
    let mut code = String::new();
    for (name, folder) in FOLDERS {
        println!("cargo::rerun-if-changed={folder}");
        let root = package.join(folder);
        let mut files = Vec::new();
        collect(&root, &mut files);
        files.sort();
        writeln!(code, "/// The files of `bin/{folder}/`.\npub const {name}: &[(&str, &[u8])] = &[").expect("a string grows");
        for file in files {
            let path = file.strip_prefix(&root).expect("the file is in its folder").display().to_string();
            let from = format!("/{folder}/{path}");
            writeln!(code, "    ({path:?}, include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {from:?}))),")
                .expect("a string grows");
        }
        code.push_str("];\n");
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    println!("cargo::rerun-if-changed=book");
    code.push_str("/// The pages of the book as HTML and as text.\npub static BOOK: &[(&str, &[u8])] = &[\n");
    for (number, (path, bytes)) in book::files(&package.join("book")).into_iter().enumerate() {
        fs::write(out.join(format!("book-{number}")), bytes).expect("cargo's folder is writable");
        writeln!(code, "    ({path:?}, include_bytes!(\"book-{number}\")),").expect("a string grows");
    }
    code.push_str("];\n");
    fs::write(out.join("embedded.rs"), code).expect("cargo's folder is writable");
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

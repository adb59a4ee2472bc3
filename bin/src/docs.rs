//! `ottla docs`: shows the book that the build script has embedded, in a browser or as text.
//!
//! To show Ottla's manual (the book) in a browser, `ottla docs` starts an HTTP server. This server listens on loopback and
//! serves only the book's files, so it needs no login. The console serves the same files at `/docs/`.

use crate::cli::{Failed, print};
use crate::embedded::BOOK;
use crate::http::{Assets, Body, Bounds, Server, Site, protect};
use crate::signals;
use hyper::body::Incoming;
use hyper::{Request, Response};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

const EXAMPLES: &str = "\
The command starts the browser that the environment variable BROWSER names, or else your desktop's default browser.

Examples:
  ottla docs
  ottla docs --list
  ottla docs security --print";

/// The command line of `ottla docs`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Docs {
    /// The page to show, such as `security`. Without it, the command shows the introduction.
    page: Option<String>,
    /// List the names and titles of all pages.
    #[arg(long, conflicts_with_all = ["page", "print", "port"])]
    list: bool,
    /// Print the page as text, and start no server.
    #[arg(long, conflicts_with = "port")]
    print: bool,
    /// Serve the book on this port of 127.0.0.1. By default, the command takes a free one.
    #[arg(long)]
    port: Option<u16>,
}

/// The site of the book.
#[derive(Clone)]
struct Book(Arc<Assets>);

impl Docs {
    /// Runs it; the server runs until Ctrl-C.
    pub fn run(self) -> ExitCode {
        match self.show() {
            Ok(()) => ExitCode::SUCCESS,
            Err(Failed(reason)) => {
                eprintln!("{reason}");
                ExitCode::FAILURE
            }
        }
    }

    fn show(&self) -> Result<(), Failed> {
        if self.list {
            return print(&list());
        }
        let name = find(self.page.as_deref().unwrap_or("introduction"))?;
        if self.print { print(text(&format!("{name}.txt"))) } else { self.serve(name) }
    }

    fn serve(&self, name: &str) -> Result<(), Failed> {
        let failed = |error: std::io::Error| Failed(format!("The book can't be served: {error}. Choose another --port."));
        let stops = signals::watch().map_err(Failed)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, self.port.unwrap_or(0))).map_err(failed)?;
        let address = format!("http://{}/{name}.html", listener.local_addr().map_err(failed)?);
        let server = Server::start().map_err(failed)?;
        server.serve(listener, None, Book(Arc::new(Assets::embedded(BOOK)))).map_err(failed)?;
        print(&format!("The book is ready: {address}\nCtrl-C stops the server. `ottla docs {name} --print` prints the page.\n"))?;
        open(&address);
        let _ = stops.recv();
        Ok(())
    }
}

impl Site for Book {
    const BOUNDS: Bounds = Bounds { connections_max: 64, connection_max: Duration::from_secs(600), allows_half_close: true };

    /// The first request for a file blocks while it compresses the file. No other site shares this thread.
    async fn answer(&self, request: Request<Incoming>, _: SocketAddr) -> Response<Body> {
        protect(self.0.answer(request.uri().path(), request.headers()))
    }
}

fn text(path: &str) -> &'static str {
    let (_, bytes) = BOOK.iter().find(|(known, _)| *known == path).expect("the build script writes each page of its list");
    str::from_utf8(bytes).expect("the build script writes text")
}

/// The name, the title and the part of each page, in the book's order.
fn pages() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    let page = |line: &'static str| line.split_once('\t').and_then(|(name, rest)| Some((name, rest.split_once('\t')?)));
    text("pages.txt").lines().filter_map(page).map(|(name, (title, part))| (name, title, part))
}

fn list() -> String {
    let width = pages().map(|(name, ..)| name.len()).max().unwrap_or(0);
    let (mut lines, mut above) = (String::new(), "");
    for (name, title, part) in pages() {
        if part != std::mem::replace(&mut above, part) {
            lines += &format!("\n{part}\n");
        }
        lines += &format!("  {name:width$}  {title}\n");
    }
    lines
}

/// The page of this name or former name, or else the only one whose name or title has these letters.
fn find(wanted: &str) -> Result<&'static str, Failed> {
    let word = wanted.trim_end_matches(".md").trim_end_matches(".html").to_lowercase();
    let mut moved = text("moved.txt").lines().filter_map(|line| line.split_once('\t'));
    if let Some((_, name)) = moved.find(|(former, _)| *former == word) {
        return Ok(name);
    }
    let near = pages().filter(|(name, title, _)| name.contains(&word) || title.to_lowercase().contains(&word));
    let near: Vec<&'static str> = near.map(|(name, ..)| name).collect();
    match (near.iter().find(|name| **name == word), near.as_slice()) {
        (Some(name), _) | (None, [name]) => Ok(name),
        (None, []) => Err(Failed(format!("The book has no page {wanted:?}. `ottla docs --list` lists the pages."))),
        (None, _) => Err(Failed(format!("Several pages match {wanted:?}. Choose one of them: {}.", near.join(", ")))),
    }
}

/// Starts a browser if there is one. The command has printed the address, so a failure needs no message.
fn open(address: &str) {
    let chosen = std::env::var_os("BROWSER").filter(|value| !value.is_empty());
    if let Some(browser) = chosen.or_else(|| crate::platform::page_opener().map(Into::into)) {
        // In a process group of its own, the browser does not receive the terminal's Ctrl-C.
        let mut command = Command::new(browser);
        command.arg(address).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        std::thread::spawn(move || command.status());
    }
}

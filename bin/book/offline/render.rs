//! Turns the book into the files that the binary embeds: each page as HTML and as text, the pictures, and the list `pages.txt`.
//! The former name of a page gets a file that leads to the page, and a line in `moved.txt`.
//!
//! The build script renders the book, so the binary has no Markdown parser and its build needs no mdBook. Screenshots would make
//! the binary too large, so the embedded pages show their descriptions instead. A link to a file of the repository becomes plain
//! text.

mod text;

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd, html};
use std::fs;
use std::path::Path;

/// The only tags that a page may write as HTML.
const TAGS: [&str; 3] = ["<kbd>", "</kbd>", "<br>"];

/// A line of `SUMMARY.md`, with the heading above it.
struct Entry {
    part: String,
    title: String,
    /// The path without `.md`.
    name: String,
}

/// The paths and contents of the files, from the folder with `book.toml`.
pub fn files(book: &Path) -> Vec<(String, Vec<u8>)> {
    let read = |path: &str| fs::read_to_string(book.join(path)).unwrap_or_else(|error| panic!("the book lacks {path}: {error}"));
    let (entries, frame) = (entries(&read("src/SUMMARY.md")), read("offline/page.html"));
    let list = entries.iter().map(|entry| format!("{}\t{}\t{}\n", entry.name, entry.title, entry.part)).collect();
    let mut files = vec![("pages.txt".to_owned(), list)];
    files.extend(["book.css", "book.js"].map(|name| (name.to_owned(), read(&format!("offline/{name}")))));
    files.push(("icon.svg".to_owned(), read("../console/icon.svg")));
    for (at, entry) in entries.iter().enumerate() {
        let markdown = read(&format!("src/{}.md", entry.name));
        let (events, pictures) = offline(&markdown, &entry.name);
        let root = "../".repeat(entry.name.matches('/').count());
        let page = frame
            .replace("{title}", &escaped(&entry.title))
            .replace("{contents}", &contents(&entries, at))
            .replace("{next}", &entries.get(at + 1).map_or_else(String::new, |next| format!("Next: {}", link(next, ""))))
            .replace("{root}", &root)
            .replace("{page}", &body(events.clone()));
        files.extend((at == 0).then(|| ("index.html".to_owned(), page.clone())));
        files.push((format!("{}.html", entry.name), page));
        files.push((format!("{}.txt", entry.name), text::of(&events)));
        files.extend(pictures.into_iter().map(|path| (path.clone(), read(&format!("src/{path}")))));
    }
    let (settings, mut moved) = (read("book.toml"), String::new());
    for (former, name) in settings.lines().filter_map(redirect) {
        assert!(entries.iter().any(|entry| entry.name == name), "book.toml redirects to {name}, which is no page");
        files.push((format!("{former}.html"), read("offline/moved.html").replace("{name}", name)));
        moved += &format!("{former}\t{name}\n");
    }
    files.push(("moved.txt".to_owned(), moved));
    files.sort();
    files.dedup();
    files.into_iter().map(|(path, text)| (path, text.into_bytes())).collect()
}

/// The former and the current name of a page, from a line of mdBook's table of redirects.
fn redirect(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("\"/")?.strip_suffix(".html\"")?.split_once(".html\" = \"")
}

fn entries(summary: &str) -> Vec<Entry> {
    let (mut part, mut found) = ("", Vec::new());
    for line in summary.lines().skip(1) {
        part = line.strip_prefix("# ").unwrap_or(part);
        if let Some((title, name)) = line.split_once('[').and_then(|(_, link)| link.strip_suffix(".md)")?.split_once("](")) {
            found.push(Entry { part: part.to_owned(), title: title.to_owned(), name: name.to_owned() });
        }
    }
    found
}

/// The navigation of the page `current`.
fn contents(entries: &[Entry], current: usize) -> String {
    let (mut part, mut html) = ("", String::new());
    for (at, entry) in entries.iter().enumerate() {
        if entry.part != part {
            part = &entry.part;
            html += &format!("<b>{}</b>", escaped(part));
        }
        html += &link(entry, if at == current { " aria-current=\"page\"" } else { "" });
    }
    html
}

fn link(entry: &Entry, attributes: &str) -> String {
    format!("<a href=\"{{root}}{}.html\"{attributes}>{}</a>", entry.name, escaped(&entry.title))
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// The page without everything that the binary lacks, and the paths of its pictures.
fn offline<'a>(markdown: &'a str, page: &str) -> (Vec<Event<'a>>, Vec<String>) {
    let (mut events, mut pictures) = (Vec::new(), Vec::new());
    // One entry for each open link or picture: whether it stays.
    let mut stays = Vec::new();
    for mut event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        if let Event::Start(Tag::Link { dest_url, .. }) = &mut event {
            let is_local = !dest_url.contains("://");
            let is_page = inside(page, dest_url).is_some() && (dest_url.contains(".md") || dest_url.starts_with('#'));
            if is_local {
                *dest_url = dest_url.replacen(".md", ".html", 1).into();
            }
            stays.push(is_page || !is_local);
            events.extend((is_page || !is_local).then_some(event));
        } else if let Event::Start(Tag::Image { dest_url, .. }) = &event {
            let picture = inside(page, dest_url).filter(|path| path.ends_with(".svg"));
            stays.push(picture.is_some());
            events.push(if picture.is_some() { event } else { Event::Text("Screenshot: ".into()) });
            pictures.extend(picture);
        } else if matches!(event, Event::End(TagEnd::Link | TagEnd::Image)) {
            events.extend(stays.pop().unwrap_or_default().then_some(event));
        } else if let Event::Html(html) | Event::InlineHtml(html) = &event
            && !TAGS.contains(&html.as_ref())
        {
            if let Some((description, _)) = html.split_once(" alt=\"").and_then(|(_, rest)| rest.split_once('"')) {
                let text = Event::Text(format!("Screenshot: {description}").into());
                events.extend([Event::Start(Tag::Paragraph), text, Event::End(TagEnd::Paragraph)]);
            }
        } else {
            events.push(event);
        }
    }
    (events, pictures)
}

/// The path in the book to which a link of `page` leads. `None` if it leaves the book.
fn inside(page: &str, target: &str) -> Option<String> {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        if part == ".." {
            parts.pop()?;
        } else {
            parts.push(part);
        }
    }
    Some(parts.join("/"))
}

/// The HTML of a page. Its headings get the anchors that mdBook gives them.
fn body(mut events: Vec<Event<'_>>) -> String {
    let mut anchors: Vec<String> = Vec::new();
    for at in 0..events.len() {
        let title = events[at..].iter().take_while(|event| !matches!(event, Event::End(TagEnd::Heading(_))));
        let Event::Start(Tag::Heading { level, .. }) = events[at] else { continue };
        let title: String = title.filter_map(text::words).collect::<String>().to_lowercase();
        let anchor = title.replace(' ', "-").replace(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter), "");
        let earlier = anchors.iter().filter(|known| **known == anchor).count();
        let id = if earlier == 0 { anchor.clone() } else { format!("{anchor}-{earlier}") };
        events[at] = heading(level, id);
        anchors.push(anchor);
    }
    let mut html = String::new();
    html::push_html(&mut html, events.into_iter());
    // The content security policy forbids the attribute `style`.
    html.replace(" style=\"text-align: ", " class=\"")
}

fn heading(level: HeadingLevel, id: String) -> Event<'static> {
    Event::Start(Tag::Heading { level, id: Some(id.into()), classes: Vec::new(), attrs: Vec::new() })
}

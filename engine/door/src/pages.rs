//! The waiting page with its files, and the notices. All are built once, at the start.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use sluice_input::{quote, read_text_file};

use crate::error::DoorError;
use crate::http_client::SiteUrl;
use crate::settings::{Colour, PageSettings};

const FRAME: &str = include_str!("../web/frame.html");
const ROOM: &str = include_str!("../web/room.html");
const STYLES: &str = include_str!("../web/room.css");
const LANGUAGES: [(&str, &str); 2] =
    [("en", include_str!("../web/en.json")), ("zh", include_str!("../web/zh.json"))];

/// The modules of the page, each after those that it imports.
const MODULES: [&str; 8] = [
    include_str!("../web/view.js"),
    include_str!("../web/timer.js"),
    include_str!("../web/quiet.js"),
    include_str!("../web/calls.js"),
    include_str!("../web/proofs.js"),
    include_str!("../web/leaving.js"),
    include_str!("../web/describe.js"),
    include_str!("../web/room.js"),
];

/// A translation for an earlier release lacks these. The page then does without them, so that it
/// does not mix two languages.
const OPTIONAL_TEXTS: [&str; 13] = [
    "may_lock",
    "planned.title",
    "next_slot",
    "turn_length",
    "presale",
    "presale_now",
    "waiting_list",
    "ticket_length",
    "raffle",
    "how_many",
    "undecided.title",
    "no_answer.title",
    "no_answer.text",
];

/// Turbo would put the room into the shop's document, where its script runs only the first time.
const TURBO_RELOAD: &str = r#"<meta name="turbo-visit-control" content="reload">"#;

pub(crate) const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Each visitor loads these files, so a larger one is a mistake.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The texts of one language, by their keys.
type PageTexts = BTreeMap<String, String>;

/// A file that is the same for all visitors.
pub(crate) struct PageFile {
    pub(crate) media_type: &'static str,
    pub(crate) bytes: Bytes,
    /// `None` for a logo.
    pub(crate) gzip: Option<Bytes>,
}

pub(crate) struct DoorPages {
    /// By their names under `/_sluice/`.
    files: BTreeMap<&'static str, PageFile>,
    languages: BTreeMap<String, PageTexts>,
    frame: String,
    title: String,
    logo: &'static str,
    /// A shop's template and a captcha load files from other sites.
    pub(crate) security_policy: &'static str,
}

impl DoorPages {
    pub(crate) fn load(
        settings: &PageSettings,
        has_captcha: bool,
        storefronts: &[SiteUrl],
        login_page: Option<&str>,
    ) -> Result<Self, DoorError> {
        let frame = settings.template.as_deref().map(read_template).transpose()?;
        let is_self_contained = frame.is_none() && !has_captcha;
        let mut pages = Self {
            files: BTreeMap::new(),
            languages: read_languages(settings)?,
            frame: frame.unwrap_or_else(|| FRAME.to_owned()),
            title: escape(&settings.title),
            logo: settings.logo.as_ref().map_or("", |_| r#"<img src="/_sluice/logo" alt="">"#),
            security_policy: match is_self_contained {
                true => "default-src 'self'; img-src 'self' data:; frame-ancestors 'self'",
                false => "frame-ancestors 'self'",
            },
        };
        let styles = STYLES.to_owned() + &settings.colour.map(accent_rule).unwrap_or_default();
        let page = pages.waiting_page(storefronts, login_page);
        pages.add("wait", HTML, page);
        pages.add("room.css", "text/css; charset=utf-8", styles);
        pages.add("room.js", SCRIPT, page_script());
        pages.add("storefront.js", SCRIPT, include_str!("../web/storefront.js"));
        pages.add("worker.js", SCRIPT, include_str!("../web/worker.js"));
        if let Some(path) = &settings.logo {
            let (media_type, bytes) = read_logo(path)?;
            pages.add("logo", media_type, bytes);
        }
        Ok(pages)
    }

    pub(crate) fn file(&self, name: &str) -> Option<&PageFile> {
        self.files.get(name)
    }

    pub(crate) fn english(&self, key: &str) -> &str {
        &self.languages["en"][key]
    }

    /// A page without a script. `link` is the address of its button, and `accepted` the value of
    /// `Accept-Language`.
    pub(crate) fn notice(&self, name: &str, link: Option<&str>, accepted: &str) -> String {
        let (language, texts) = self.best_language(accepted);
        let text = |key: &str| escape(&texts[key]);
        let button = link.map(|link| {
            format!(r#"<a class="sluice-button" href="{}">{}</a>"#, escape(link), text("to_line"))
        });
        let card = format!(
            r#"<link rel="stylesheet" href="/_sluice/room.css"><section id="sluice-room"><h1>{}</h1><p>{}</p>{}</section>"#,
            text(&format!("{name}.title")),
            text(&format!("{name}.text")),
            button.unwrap_or_default()
        );
        let title = format!("<title>{}</title>", text(&format!("{name}.title")));
        self.in_frame(&card, language).replacen("<title></title>", &title, 1)
    }

    fn add(&mut self, name: &'static str, media_type: &'static str, bytes: impl Into<Bytes>) {
        let bytes = bytes.into();
        let gzip = media_type.starts_with("text/").then(|| compress(&bytes));
        self.files.insert(name, PageFile { media_type, bytes, gzip });
    }

    /// It has all languages, so that a cache needs only one copy.
    fn waiting_page(&self, storefronts: &[SiteUrl], login_page: Option<&str>) -> String {
        let texts = serde_json::to_string(&self.languages).expect("texts are JSON");
        let origins: Vec<_> = storefronts.iter().map(ToString::to_string).collect();
        let values = [
            ("texts", &*texts.replace('<', "\\u003c")),
            ("no_script", &self.in_all_languages("no_script")),
            ("unloaded", &self.in_all_languages("unloaded")),
            ("login", &escape(login_page.unwrap_or_default())),
            ("storefronts", &escape(&origins.join(" "))),
        ];
        add_to_head(self.in_frame(&fill(ROOM, &values), "en"), TURBO_RELOAD)
    }

    /// A paragraph for English, and for each language that has translated this text.
    fn in_all_languages(&self, key: &str) -> String {
        let paragraph = |(language, texts): (&String, &PageTexts)| {
            let is_own = language == "en" || texts[key] != self.english(key);
            is_own.then(|| format!(r#"<p lang="{language}">{}</p>"#, escape(&texts[key])))
        };
        self.languages.iter().filter_map(paragraph).collect()
    }

    fn in_frame(&self, card: &str, language: &str) -> String {
        let values =
            [("room", card), ("title", &self.title), ("logo", self.logo), ("language", language)];
        fill(&self.frame, &values)
    }

    /// Browsers list the languages in the order of preference.
    fn best_language(&self, accepted: &str) -> (&String, &PageTexts) {
        let accepted = accepted.to_ascii_lowercase();
        let tags = accepted.split(',').filter_map(|entry| entry.split(';').next()).map(str::trim);
        let tags = tags.flat_map(|tag| [tag, tag.split('-').next().unwrap_or(tag)]);
        let mut known = tags.chain(["en"]).filter_map(|tag| self.languages.get_key_value(tag));
        known.next().expect("English is built in")
    }
}

fn compress(bytes: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(bytes).and_then(|()| encoder.finish()).expect("memory takes any bytes").into()
}

/// One file needs one request, and no cache can mix its parts with those of another release.
fn page_script() -> String {
    let lines = MODULES.iter().flat_map(|module| module.split_inclusive('\n'));
    lines.filter(|line| !line.starts_with("import ")).collect()
}

/// Adds an element to the head of a page, which may leave out any of the tags before it.
fn add_to_head(mut page: String, element: &str) -> String {
    let lower = page.to_ascii_lowercase();
    let tag = ["<head>", "<head ", "<html", "<!doctype"].iter().find_map(|tag| lower.find(tag));
    let end = tag.and_then(|start| Some(start + lower[start..].find('>')? + 1));
    page.insert_str(end.unwrap_or(0), element);
    page
}

fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}

/// Replaces each `{{name}}` in one pass, so that a value is never read as a template.
fn fill(template: &str, values: &[(&str, &str)]) -> String {
    let mut parts = template.split("{{");
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = part.split_once("}}").and_then(|(name, rest)| {
            Some([values.iter().find(|(own, _)| *own == name.trim())?.1, rest])
        });
        filled.extend(known.unwrap_or(["{{", part]));
    }
    filled
}

/// The text on a button is black or white, whichever has more contrast (WCAG 2).
fn accent_rule(Colour(parts): Colour) -> String {
    let [red, green, blue] = parts.map(|part| (f32::from(part) / 255.0).powf(2.2));
    let is_light = 0.2126 * red + 0.7152 * green + 0.0722 * blue > 0.18;
    let text = if is_light { "#000" } else { "#fff" };
    let [red, green, blue] = parts;
    format!(":root {{ --sluice-accent: rgb({red} {green} {blue}); --sluice-on-accent: {text}; }}\n")
}

fn file_error(path: &Path, why: impl std::fmt::Display) -> DoorError {
    DoorError::Setting(format!("{}: {why}", path.display()))
}

fn check_size(path: &Path) -> Result<(), DoorError> {
    let metadata = std::fs::metadata(path).map_err(|error| file_error(path, error))?;
    if metadata.len() > FILE_BYTES_MAX || !metadata.is_file() {
        return Err(file_error(path, "expected a file of at most 1 MiB"));
    }
    Ok(())
}

fn read_text(path: &Path) -> Result<String, DoorError> {
    check_size(path)?;
    read_text_file(path).map_err(|error| file_error(path, error))
}

fn read_template(path: &Path) -> Result<String, DoorError> {
    let template = read_text(path)?;
    if fill(&template, &[("room", "")]) == template {
        return Err(file_error(path, "write {{room}} where the waiting room should be"));
    }
    Ok(template)
}

fn read_logo(path: &Path) -> Result<(&'static str, Vec<u8>), DoorError> {
    check_size(path)?;
    let bytes = std::fs::read(path).map_err(|error| file_error(path, error))?;
    let media_type = match bytes[..] {
        [0x89, b'P', b'N', b'G', ..] => "image/png",
        [0xFF, 0xD8, ..] => "image/jpeg",
        [b'G', b'I', b'F', ..] => "image/gif",
        [b'R', b'I', b'F', b'F', ..] => "image/webp",
        _ if bytes.windows(4).any(|it| it == b"<svg") => "image/svg+xml",
        _ => return Err(file_error(path, "a logo must be SVG, PNG, JPEG, GIF or WebP")),
    };
    Ok((media_type, bytes))
}

/// A file changes the built-in texts of its language. A new language starts with those of its main
/// language, or with the English ones.
fn read_languages(settings: &PageSettings) -> Result<BTreeMap<String, PageTexts>, DoorError> {
    let built_in = |(tag, json): (&str, &str)| -> (String, PageTexts) {
        (tag.to_owned(), serde_json::from_str(json).expect("the built-in texts are valid"))
    };
    let mut languages = BTreeMap::from(LANGUAGES.map(built_in));
    for path in &settings.languages {
        let tag = path.file_stem().unwrap_or_default().to_string_lossy();
        let tag = tag.to_ascii_lowercase().replace('_', "-");
        let main = tag.split('-').next().unwrap_or_default();
        if !(2..=3).contains(&main.len())
            || !tag.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        {
            return Err(file_error(path, "name the file after its language, such as de.json"));
        }
        let changes: PageTexts = serde_json::from_str(&read_text(path)?)
            .map_err(|error| file_error(path, format!("expected texts in JSON: {error}")))?;
        let base = [&*tag, main, "en"].into_iter().find_map(|tag| languages.get(tag));
        let mut texts = base.expect("English is built in").clone();
        let is_known = |key: &&String| texts.contains_key(*key) || key.starts_with("product.");
        if let Some(key) = changes.keys().find(|key| !is_known(key)) {
            let why = format!("the page has no text {}: see `sluice door texts`", quote(key));
            return Err(file_error(path, why));
        }
        if changes.contains_key("keep_open") {
            texts.extend(OPTIONAL_TEXTS.map(|key| (key.to_owned(), String::new())));
        }
        texts.extend(changes);
        languages.insert(tag, texts);
    }
    Ok(languages)
}

/// The built-in English texts as JSON.
pub fn english_texts() -> &'static str {
    LANGUAGES[0].1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_built_in_languages_have_the_same_keys() {
        let languages = read_languages(&PageSettings::default()).unwrap();
        assert!(languages["en"].keys().eq(languages["zh"].keys()));
    }

    #[test]
    fn a_title_and_a_link_stay_text() {
        let title = "<b>{{room}}".to_owned();
        let pages =
            DoorPages::load(&PageSettings { title, ..PageSettings::default() }, false, &[], None);
        let page = pages.unwrap().notice("form", Some("/\"><b>"), "fr, zh-CN;q=0.9, en");
        assert!(!page.contains("<b>") && page.contains("&lt;b&gt;{{room}}"), "{page}");
        assert!(page.contains(r#"<html lang="zh">"#), "{page}");
    }
}

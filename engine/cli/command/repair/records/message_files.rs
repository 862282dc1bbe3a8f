//! Reads saved messages from files, folders and standard input.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use sluice_json::saved_messages::read_messages;

use super::messages::SavedMessages;
use crate::command::cluster::backup::event_file::{is_event_file, start_of};
use crate::command::cluster::backup::log_file::is_log_file;
use crate::command::input::file::{input_name, is_standard_input, read_input, usage_error};
use crate::command::output::CommandError;

/// Reads a file, all files below a folder, or standard input.
pub(crate) fn read_path(path: &Path, messages: &mut SavedMessages) -> Result<(), CommandError> {
    let mut files = Vec::new();
    if path.is_dir() && !is_standard_input(path) {
        add_files(path, &mut files)
            .map_err(|error| usage_error(format!("cannot read {}: {error}", path.display())))?;
    } else {
        files.push(path.to_owned());
    }
    let has_log = files.extract_if(.., |file| is_log_file(file)).count() > 0;
    if has_log && files.is_empty() {
        let cause = "it has a log, which `sluice restore` has applied, and no messages. Name the \
                     table of orders with --postgres or --mysql, and your provider's list with --payments";
        return Err(messages.error(&input_name(path), cause));
    }
    let count_before = messages.count();
    for file in &files {
        let result = read_input(file, |text| Ok(read_messages(text, &mut |it| messages.add(it))))?;
        if let Err(error) = result {
            let place = format!("{}, line {}", input_name(file), error.line);
            return Err(messages.error(&place, &error.cause));
        }
        messages.reach(start_of(file).unwrap_or(0));
    }
    // The file beside a backup is empty if nothing has happened since.
    if messages.count() == count_before && !files.iter().any(|file| is_event_file(file)) {
        let cause = "it has no message of Sluice. Save the JSON that a relay sends, or that \
                     `sluice tail --json` prints. For a provider's list, use --payments";
        return Err(messages.error(&input_name(path), cause));
    }
    Ok(())
}

/// Leaves out hidden files and backups, and follows no link to a folder.
fn add_files(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || name == "lost+found" {
            continue;
        }
        if entry.file_type()?.is_dir() {
            add_files(&path, files)?;
        } else if path.is_file() && !name.contains(".backup") {
            files.push(path);
        }
    }
    Ok(())
}

//! The operator's text editor.

use std::path::Path;
use std::process::Command;

use crate::error::{Error, ErrorCode, Result};

/// Runs the operator's editor on a file, to its end.
pub fn run_editor(path: &Path) -> Result<()> {
    let editor = std::env::var("VISUAL")
        .or_else(|_| std::env::var("EDITOR"))
        .unwrap_or_else(|_| "vi".to_owned());
    let mut words = editor.split_whitespace();
    let program = words.next().unwrap_or("vi").to_owned();
    let ended = Command::new(&program).args(words).arg(path).status();
    let kept = || format!("your edits are saved in {}", path.display());
    let ended = ended.map_err(|e| {
        Error::new(
            ErrorCode::System,
            format!("cannot run the editor {program}: {e}"),
            format!("set EDITOR; {}", kept()),
        )
    })?;
    if ended.success() {
        return Ok(());
    }
    Err(Error::new(
        ErrorCode::ProgramFailed,
        format!("the editor failed ({ended}); nothing was changed"),
        kept(),
    ))
}

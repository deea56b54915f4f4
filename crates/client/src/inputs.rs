//! Reads what a decision is explained for: the running cluster, or a file.

use std::path::Path;

use quorate_status::inputs::Inputs;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::reader::Source;
use crate::{clock, connection};

/// The running cluster, as the daemon of this host knows it.
pub fn live(context: &Context) -> Result<Inputs> {
    let (state, local) = connection::fetch(context)?;
    Ok(Inputs::of_state(state, local))
}

/// A CIB with its status, or a configuration alone.
pub fn file(path: &Path) -> Result<Inputs> {
    of_source(Source::read(path)?)
}

/// The same, once it has been read.
pub fn of_source(source: Source) -> Result<Inputs> {
    let source = source.configuration()?;
    source.refuse_damage()?;
    Inputs::of_text(source.name, source.text, clock::now())
        .map_err(|e| Error::new(ErrorCode::InvalidFile, e.reason, e.help).exit(Exit::Configuration))
}

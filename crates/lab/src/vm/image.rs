//! The image that all virtual machines start from. It is built once, and kept until its recipe changes.

use std::path::PathBuf;

use crate::cache::{self, Cache};
use crate::error::LabError;

const RECIPE: &str = include_str!("../../assets/vm/image.sh");

/// The directory of the image, which is built first if necessary. Progress goes to standard error.
pub(crate) fn ensure() -> Result<PathBuf, LabError> {
    let what = "the image of the virtual machines";
    Cache::lock()?.entry(&cache::version(RECIPE), what, |new| {
        cache::follow(RECIPE, [new])
    })
}

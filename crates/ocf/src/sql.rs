//! How the agents reach the local database server.

use std::path::PathBuf;

pub use quorate_mariadb::{Database, SqlError};
use serde::{Deserialize, Serialize};

use super::call::{Failure, Outcome, cannot};

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        Self::error(error)
    }
}

/// Where the server is, and where its administrator's credentials are.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Access {
    pub socket: String,
    pub client_file: Option<PathBuf>,
}

impl Access {
    pub fn open(&self) -> Outcome<Database> {
        let Some(path) = &self.client_file else {
            return Ok(Database::own(&self.socket)?);
        };
        let text = std::fs::read_to_string(path).map_err(cannot("read", path))?;
        let client = crate::my_cnf::parse(&text)
            .map_err(|error| Failure::error(format!("{}: {error}", path.display())))?;
        Ok(Database::new(&self.socket, &client.user, client.password)?)
    }
}

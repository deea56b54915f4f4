//! Promotable clones on lab hosts: compared with Pacemaker, and with a real PostgreSQL.

mod slow;

//! Recognizes corrupt data: in the server's own reports, and by the checksums of InnoDB's pages.

/// Where the first page of a tablespace has its flags, and their meaning in the format `full_crc32`.
const FLAGS_AT: usize = 54;
const SIZE_BITS: u32 = 0x0f;
const FULL_CRC32: u32 = 0x10;
const COMPRESSION_BITS: u32 = 0xe0;

/// What InnoDB says in this line of the error log, if it reports corrupt data. It has no error numbers there, and no translations.
#[must_use]
pub fn reported_corruption(line: &str) -> Option<&str> {
    let (prefix, report) = line.split_once(" [ERROR] InnoDB: ")?;
    // Names are quoted, and a client chooses them.
    let mut own_words = report.split(['\'', '`', '"']).step_by(2);
    let is_own_line = prefix
        .chars()
        .all(|letter| letter.is_ascii_digit() || " -:".contains(letter));
    (is_own_line && own_words.any(|words| words.contains("corrupt"))).then_some(report)
}

/// The data file that such a report names, relative to the data directory.
#[must_use]
pub fn reported_file(report: &str) -> Option<&str> {
    report.split('\'').find_map(|name| name.strip_prefix("./"))
}

/// The size of a tablespace's pages, from its beginning. `None` for compressed tables and the formats before MariaDB 10.5.
#[must_use]
pub fn page_bytes(beginning: &[u8]) -> Option<usize> {
    let flags = u32::from_be_bytes(*beginning.get(FLAGS_AT..)?.first_chunk()?);
    let is_plain = flags & (FULL_CRC32 | COMPRESSION_BITS) == FULL_CRC32;
    (is_plain && (3..=7).contains(&(flags & SIZE_BITS))).then(|| 512 << (flags & SIZE_BITS))
}

/// Whether a page has the right checksum, or was never written.
#[must_use]
pub fn is_intact(page: &[u8]) -> bool {
    page.split_last_chunk().is_some_and(|(content, checksum)| {
        crc32c::crc32c(content) == u32::from_be_bytes(*checksum)
            || page.iter().all(|byte| *byte == 0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_innodbs_own_words_count() {
        let line = "2027-01-05  9:00:00 12 [ERROR] InnoDB: Failed to read page 100 from file './app/orders.ibd': Page read from tablespace is corrupted.";
        assert_eq!(
            reported_corruption(line).and_then(reported_file),
            Some("app/orders.ibd")
        );
        for line in [
            "2027-01-05  9:00:00 12 [ERROR] InnoDB: Cannot add field `corrupt` in table `app`.`corrupted`",
            "2027-01-05  9:00:00 12 [Warning] WSREP: Query: SELECT ' [ERROR] InnoDB: corrupt'",
        ] {
            assert_eq!(reported_corruption(line), None);
        }
    }

    #[test]
    fn one_changed_bit_is_found_and_an_unused_page_is_intact() {
        let mut page = vec![0; 16384];
        assert!(is_intact(&page) && page_bytes(&page).is_none());
        page[FLAGS_AT + 3] = 0x15;
        assert_eq!(page_bytes(&page), Some(16384));
        let checksum = crc32c::crc32c(&page[..16380]);
        page[16380..].copy_from_slice(&checksum.to_be_bytes());
        assert!(is_intact(&page));
        page[9000] ^= 1;
        assert!(!is_intact(&page));
    }
}

//! The macros that turn a table of reasons into an enum.

use std::collections::BTreeMap;

use crate::base::ids::NodeName;

/// Reasons that are worded when they arise. A row is `Variant { fields } = "code", "text", "help";` and the help is optional. Commands follow it as in `fix!`.
macro_rules! reasons {
    (
        $(#[$doc:meta])* $name:ident, $(#[$code_doc:meta])* $codes:ident;
        $($variant:ident $({ $($field:ident: $type:ty),* })? = $code:literal, $text:literal $(, $help:literal $(, $purpose:ident $line:literal $(on $host:ident)?)*)?;)*
    ) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the text shows what each field is")]
        pub enum $name {
            $(#[doc = $text] $variant $({ $($field: $type),* })?,)*
        }

        $(#[$code_doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $codes {
            $(#[doc = $code] $variant,)*
        }

        impl $codes {
            /// Every code.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// The code as it appears in JSON.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $code,)*
                }
            }

            /// The code with this name, if this version has it.
            #[must_use]
            pub fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|code| code.as_str() == name)
            }

            /// The text, with `{field}` in place of each field.
            #[must_use]
            pub fn template(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                }
            }
        }

        #[allow(unused_variables, reason = "not every field appears in the help")]
        impl $name {
            /// The stable code.
            #[must_use]
            pub fn code(&self) -> $codes {
                match self {
                    $(Self::$variant { .. } => $codes::$variant,)*
                }
            }

            /// The next step for the operator; empty if there is none.
            #[must_use]
            pub fn help(&self) -> String {
                self.fix().text
            }

            /// The next step with its commands.
            #[must_use]
            pub fn fix(&self) -> quorate_problem::Fix {
                match self {
                    $(Self::$variant $({ $($field),* })? => first!(
                        $(quorate_problem::fix!($help $(, $purpose $line $(on $host)?)*),)? quorate_problem::Fix::default()
                    ),)*
                }
            }
        }

        #[allow(unused_variables, reason = "some fields appear only in the help")]
        impl std::fmt::Display for $name {
            fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self {
                    $(Self::$variant $({ $($field),* })? => write!(out, $text),)*
                }
            }
        }
    };
}

/// Reasons that are stored or sent as text and read back later. A row is `Variant { fields } = "code", "stored form", "text";`
/// and the text defaults to the stored form. The first row that fits a stored text is taken.
macro_rules! stored_reasons {
    (
        $(#[$doc:meta])* $name:ident;
        $($variant:ident $({ $($field:ident: $type:ty),* })? = $code:literal, $stored:literal $(, $text:literal)?;)*
    ) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the text shows what each field is")]
        pub enum $name {
            $(#[doc = $code] $variant $({ $($field: $type),* })?,)*
            /// Any other text. It is shown unchanged, with the code `other`.
            Other(String),
        }

        impl $name {
            /// The code and stored form of every row.
            pub const FORMS: &[(&str, &str)] = &[$(($code, $stored)),*];

            /// Reads the stored form.
            #[must_use]
            pub fn read(stored: &str) -> Self {
                $crate::api::reason::table::Field::parse(stored).unwrap_or_else(|| Self::Other(stored.to_owned()))
            }

            /// The stored form.
            #[must_use]
            pub fn stored(&self) -> String {
                $crate::api::reason::table::Field::write(self)
            }

            /// The stable code.
            #[must_use]
            pub fn code(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $code,)*
                    Self::Other(_) => "other",
                }
            }
        }

        impl $crate::api::reason::table::Field for $name {
            #[allow(unused_variables, reason = "some rows have no fields")]
            fn parse(stored: &str) -> Option<Self> {
                None$(.or_else(|| {
                    let values = $crate::api::reason::table::fields($stored, stored)?;
                    Some(Self::$variant $({
                        $($field: $crate::api::reason::table::Field::parse(values.get(stringify!($field))?)?),*
                    })?)
                }))*
            }

            fn write(&self) -> String {
                match self {
                    $(Self::$variant $({ $($field),* })? => {
                        $($(let $field = $crate::api::reason::table::Field::write($field);)*)?
                        format!($stored)
                    })*
                    Self::Other(text) => text.clone(),
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self {
                    $(Self::$variant $({ $($field),* })? => first!($(write!(out, $text),)? write!(out, $stored)),)*
                    Self::Other(text) => out.write_str(text),
                }
            }
        }
    };
}

/// The first of one or two expressions: an optional column, or else its default.
macro_rules! first {
    ($first:expr $(, $default:expr)?) => {
        $first
    };
}

/// A value inside a stored text.
pub(super) trait Field: Sized {
    fn parse(stored: &str) -> Option<Self>;
    fn write(&self) -> String;
}

impl Field for String {
    fn parse(stored: &str) -> Option<Self> {
        Some(stored.to_owned())
    }

    fn write(&self) -> String {
        self.clone()
    }
}

impl Field for u64 {
    fn parse(stored: &str) -> Option<Self> {
        stored.parse().ok()
    }

    fn write(&self) -> String {
        self.to_string()
    }
}

impl Field for NodeName {
    fn parse(stored: &str) -> Option<Self> {
        (!stored.contains(' ')).then(|| stored.into())
    }

    fn write(&self) -> String {
        self.0.clone()
    }
}

/// The value of each `{field}` of a template, if the text fits it. The last field takes all that is left; any other ends where the
/// literal after it first occurs.
pub(super) fn fields<'t>(template: &'t str, text: &'t str) -> Option<BTreeMap<&'t str, &'t str>> {
    let mut parts = template.split('{').peekable();
    let mut rest = text.strip_prefix(parts.next()?)?;
    let mut values = BTreeMap::new();
    while let Some(part) = parts.next() {
        let (name, literal) = part.split_once('}')?;
        let (value, after) = match parts.peek() {
            Some(_) => rest.split_once(literal)?,
            None => (rest.strip_suffix(literal)?, ""),
        };
        values.insert(name, value);
        rest = after;
    }
    rest.is_empty().then_some(values)
}

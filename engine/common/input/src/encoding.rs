//! The encodings that a file does not show by itself, so that a flag must name them. Their names
//! and tables are those of the WHATWG Encoding Standard.

use std::fmt;
use std::str::FromStr;

use encoding_rs::Encoding;
use sluice_text_file::trim;

/// How a message asks for the encoding of a file.
pub const ENCODING_ADVICE: &str = "save the file as UTF-8, or name its encoding with --encoding, \
    such as windows-1252, windows-1251, gbk or shift_jis";

/// An encoding, such as `gbk` or `windows-1250`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextEncoding(pub &'static Encoding);

impl TextEncoding {
    /// The code page of Windows in Western Europe and in America.
    pub const WESTERN: Self = Self(&encoding_rs::WINDOWS_1252_INIT);

    /// The code pages of Windows for Chinese, Japanese, Korean and Cyrillic.
    pub const EASTERN: [Self; 5] = [
        Self(&encoding_rs::GBK_INIT),
        Self(&encoding_rs::BIG5_INIT),
        Self(&encoding_rs::SHIFT_JIS_INIT),
        Self(&encoding_rs::EUC_KR_INIT),
        Self(&encoding_rs::WINDOWS_1251_INIT),
    ];

    /// Converts a text. A byte order mark overrides the encoding, and invalid bytes become U+FFFD.
    pub fn decode(self, bytes: &[u8]) -> String {
        self.0.decode(bytes).0.into_owned()
    }
}

impl FromStr for TextEncoding {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = trim(text).to_ascii_lowercase();
        // The standard lacks these names of Windows and of Python.
        let label = match &name[..] {
            "cp932" | "shiftjis" => "shift_jis",
            "cp936" => "gbk",
            "cp949" => "euc-kr",
            "cp950" => "big5",
            "latin-1" => "latin1",
            "macroman" | "mac-roman" => "macintosh",
            name => name,
        };
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self).ok_or_else(|| {
            "an encoding is utf-8, windows-1250 to windows-1258, iso-8859-2, macintosh, gbk, big5, \
             shift_jis, euc-kr, or another one that web browsers know"
                .to_owned()
        })
    }
}

impl fmt::Display for TextEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())
    }
}

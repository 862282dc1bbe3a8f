//! The numbers and texts of a shop's frame.

use thiserror::Error;

/// Why the bytes are no frame. None of its calls may run.
#[derive(Debug, Error)]
#[error("the frame cannot be read at byte {at}: {cause}")]
pub(crate) struct FrameFault {
    at: usize,
    cause: &'static str,
}

pub(super) struct FrameReader<'a> {
    len: usize,
    rest: &'a [u8],
    /// Whether a text of the current call was not UTF-8. Only that call fails.
    pub(super) met_bad_text: bool,
}

impl<'a> FrameReader<'a> {
    pub(super) fn new(frame: &'a [u8]) -> Self {
        Self { len: frame.len(), rest: frame, met_bad_text: false }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    pub(super) fn byte(&mut self) -> Result<u8, FrameFault> {
        self.rest.split_off_first().copied().ok_or_else(|| self.fault("it ends too early"))
    }

    /// No length and no count of a frame needs more than three bytes.
    #[inline]
    pub(super) fn number(&mut self) -> Result<usize, FrameFault> {
        let mut number = 0;
        for shift in [0, 7, 14] {
            let byte = self.byte()?;
            number |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(self.fault("a number is too large"))
    }

    #[inline]
    pub(super) fn text(&mut self) -> Result<&'a str, FrameFault> {
        let len = self.number()?;
        let bytes = self.rest.split_off(..len).ok_or_else(|| self.fault("it ends too early"))?;
        Ok(str::from_utf8(bytes).unwrap_or_else(|_| {
            self.met_bad_text = true;
            ""
        }))
    }

    /// Replaces `options` with the names and the values that end a call.
    #[inline]
    pub(super) fn options<'o>(
        &mut self,
        options: &'o mut Vec<(&'a str, &'a str)>,
    ) -> Result<&'o [(&'a str, &'a str)], FrameFault> {
        options.clear();
        for _ in 0..self.number()? {
            options.push((self.text()?, self.text()?));
        }
        Ok(options)
    }

    #[cold]
    pub(super) fn fault(&self, cause: &'static str) -> FrameFault {
        FrameFault { at: self.len - self.rest.len(), cause }
    }
}

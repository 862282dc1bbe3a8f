//! The frames and the primitive types of Kafka's protocol.

use std::io::{self, Read, Write};

use bytes::{Buf, BufMut};

/// A request, whose body is read from `input`, and its response.
pub(super) struct KafkaExchange<'a> {
    pub(super) key: i16,
    pub(super) input: &'a [u8],
    pub(super) output: Vec<u8>,
}

impl<'a> KafkaExchange<'a> {
    pub(super) fn new(mut frame: &'a [u8]) -> Self {
        let mut call =
            Self { input: &frame[8..], output: frame[4..8].into(), key: frame.get_i16() };
        let _client = call.text();
        call
    }

    pub(super) fn text(&mut self) -> &'a str {
        let length = self.input.get_i16().max(0) as usize;
        str::from_utf8(self.input.split_off(..length).unwrap()).unwrap()
    }

    pub(super) fn bytes(&mut self) -> &'a [u8] {
        let length = self.input.get_i32() as usize;
        self.input.split_off(..length).unwrap()
    }

    /// Writes integers. `widths` has one digit for each, which is its number of bytes.
    pub(super) fn put(&mut self, widths: &str, values: &[i64]) -> &mut Self {
        assert_eq!(widths.len(), values.len());
        for (width, value) in widths.bytes().zip(values) {
            self.output.put_int(*value, usize::from(width - b'0'));
        }
        self
    }

    pub(super) fn put_text(&mut self, text: &str) -> &mut Self {
        self.put("2", &[text.len() as i64]).output.put_slice(text.as_bytes());
        self
    }

    pub(super) fn put_bytes(&mut self, bytes: &[u8]) {
        self.put("4", &[bytes.len() as i64]).output.put_slice(bytes);
    }

    /// Copies a number to the response, such as the length of an array.
    pub(super) fn echo(&mut self) -> usize {
        let number = self.input.get_i32().max(0);
        self.output.put_i32(number);
        number as usize
    }

    /// Answers an array of topics, each with an array of partitions.
    pub(super) fn each_partition(&mut self, answer: &mut dyn FnMut(&mut Self, &str, usize)) {
        for _ in 0..self.echo() {
            let topic = self.text();
            for _ in 0..self.put_text(topic).echo() {
                let partition = self.echo();
                answer(self, topic, partition);
            }
        }
    }
}

pub(super) fn read_frame(stream: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    if length[0] > 4 {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).map(|()| frame)
}

pub(super) fn write_frame(stream: &mut dyn Write, frame: &[u8]) -> io::Result<()> {
    stream.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())?;
    stream.flush()
}

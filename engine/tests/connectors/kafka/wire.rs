//! The frames and the primitive types of Kafka's protocol, and a listener for the test servers.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};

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

type ServeStream = dyn Fn(&TcpStream) -> io::Result<()> + Send + Sync;

/// Serves each connection on a thread. Dropping it closes the port and all connections.
pub(super) struct KafkaListener {
    pub(super) address: SocketAddr,
    is_closed: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl KafkaListener {
    pub(super) fn open(address: SocketAddr, serve: Arc<ServeStream>) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let is_closed = Arc::new(AtomicBool::new(false));
        let must_end = is_closed.clone();
        let thread = thread::spawn(move || {
            let mut streams = Vec::new();
            for stream in listener.incoming().take_while(|_| !must_end.load(Ordering::SeqCst)) {
                let (stream, serve) = (Arc::new(stream.unwrap()), serve.clone());
                streams.push(Arc::downgrade(&stream));
                thread::spawn(move || stream.set_nodelay(true).and_then(|()| serve(&stream)));
            }
            // A child of another test can have a copy of the socket until it executes its program.
            let _ = socket2::SockRef::from(&listener).shutdown(Shutdown::Both);
            for stream in streams.iter().filter_map(Weak::upgrade) {
                let _ = stream.shutdown(Shutdown::Both);
            }
        });
        Self { address, is_closed, thread: Some(thread) }
    }
}

impl Drop for KafkaListener {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::SeqCst);
        let _ = TcpStream::connect(self.address);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

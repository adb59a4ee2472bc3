//! [`Stream`]: a client's socket, with or without TLS. Reads and writes block by default; benchmarks can make them non-blocking.

use ottla_base::protocol::Bytes;
use rustls::ClientConnection;
use std::io::{self, BufReader, ErrorKind, IoSlice, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Encrypted bytes that one system call reads or writes at most. rustls alone would read 4 KiB at a time.
const BUFFER_BYTES: usize = 256 * 1024;

/// A connected socket.
#[derive(Debug)]
pub enum Stream {
    /// Without encryption.
    Plain(TcpStream),
    /// After a TLS handshake.
    Encrypted(Box<Encrypted>),
}

/// A socket with its TLS session.
#[derive(Debug)]
pub struct Encrypted {
    socket: BufReader<TcpStream>,
    session: ClientConnection,
}

impl Stream {
    /// Does the TLS handshake. An error of TLS has a [`rustls::Error`] inside.
    pub fn encrypt(mut socket: TcpStream, mut session: ClientConnection) -> io::Result<Stream> {
        while session.is_handshaking() {
            if session.complete_io(&mut socket)? == (0, 0) {
                return Err(ErrorKind::TimedOut.into());
            }
        }
        session.set_buffer_limit(Some(BUFFER_BYTES));
        Ok(Stream::Encrypted(Box::new(Encrypted { socket: BufReader::with_capacity(BUFFER_BYTES, socket), session })))
    }

    /// The socket, for its options.
    pub fn socket(&self) -> &TcpStream {
        match self {
            Stream::Plain(socket) => socket,
            Stream::Encrypted(encrypted) => encrypted.socket.get_ref(),
        }
    }

    /// Waits until a read would not block, for at most `patience`.
    pub fn wait(&mut self, patience: Duration) -> io::Result<()> {
        self.socket().set_read_timeout(Some(patience))?;
        match self {
            Stream::Plain(socket) => socket.peek(&mut [0]).map(drop),
            Stream::Encrypted(encrypted) => encrypted.wait(),
        }
    }

    /// Sends a size field and the parts of its frame, without joining them first.
    pub(crate) fn write_frame(&mut self, size: i32, parts: &[Bytes]) -> io::Result<()> {
        let size = size.to_be_bytes();
        let mut slices: Vec<_> = std::iter::once(&size[..]).chain(parts.iter().map(Bytes::as_ref)).map(IoSlice::new).collect();
        let mut rest = &mut slices[..];
        while !rest.is_empty() {
            match self.write_vectored(rest) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(count) => IoSlice::advance_slices(&mut rest, count),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        self.flush()
    }

    /// Reads exactly `length` bytes.
    pub(crate) fn read_bytes(&mut self, length: usize) -> io::Result<Bytes> {
        let mut bytes = Vec::with_capacity(length);
        // Only the socket itself can read into memory that was not cleared first.
        let source: &mut dyn Read = match self {
            Stream::Plain(socket) => socket,
            Stream::Encrypted(_) => self,
        };
        if source.take(length as u64).read_to_end(&mut bytes)? < length {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        Ok(bytes.into())
    }
}

impl Encrypted {
    /// Hands encrypted bytes to the socket until none are left.
    fn drain(&mut self) -> io::Result<()> {
        while self.session.wants_write() {
            if self.session.write_tls(self.socket.get_mut())? == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
        }
        Ok(())
    }

    /// The same, but a full socket is no error: the next read or write goes on.
    fn drain_some(&mut self) -> io::Result<()> {
        self.drain().or_else(|error| if error.kind() == ErrorKind::WouldBlock { Ok(()) } else { Err(error) })
    }

    /// Decrypts more bytes. False at the end of the stream.
    fn decrypt(&mut self) -> io::Result<bool> {
        let count = self.session.read_tls(&mut self.socket)?;
        self.session.process_new_packets().map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        Ok(count > 0)
    }

    fn wait(&mut self) -> io::Result<()> {
        while self.session.wants_read() && self.decrypt()? {}
        Ok(())
    }

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // If the broker has closed the connection, its last bytes say why.
        drop(self.drain_some());
        let mut filled = 0;
        while filled < buffer.len() {
            match self.session.reader().read(&mut buffer[filled..]) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(_) if filled > 0 && self.socket.buffer().is_empty() => break,
                Err(error) if error.kind() == ErrorKind::WouldBlock => drop(self.decrypt()?),
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }

    fn write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.drain()?;
        let count = self.session.writer().write_vectored(slices)?;
        self.drain_some()?;
        Ok(count)
    }
}

impl Drop for Encrypted {
    /// Without this notice, a broker can't tell the end of a client from a cut connection.
    fn drop(&mut self) {
        self.session.send_close_notify();
        drop(self.socket.get_ref().set_nonblocking(true).and_then(|()| self.drain()));
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(socket) => socket.read(buffer),
            Stream::Encrypted(encrypted) => encrypted.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(socket) => socket.write(bytes),
            Stream::Encrypted(encrypted) => encrypted.write(&[IoSlice::new(bytes)]),
        }
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            Stream::Plain(socket) => socket.write_vectored(slices),
            Stream::Encrypted(encrypted) => encrypted.write(slices),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Stream::Plain(_) => Ok(()),
            Stream::Encrypted(encrypted) => encrypted.drain(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn a_frame_of_many_parts_arrives_whole_and_a_cut_one_is_an_error() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut sender = Stream::Plain(TcpStream::connect(listener.local_addr().unwrap()).unwrap());
        let mut receiver = Stream::Plain(listener.accept().unwrap().0);
        // One system call takes at most 1,024 parts. The first and the last one are empty.
        let parts: Vec<Bytes> = (0..=255).cycle().take(2_049).map(|byte| vec![byte; usize::from(byte)].into()).collect();
        let whole = parts.concat();
        let writer = std::thread::spawn(move || sender.write_frame(7, &parts).and_then(|()| sender.write_frame(8, &[])));
        assert_eq!(receiver.read_bytes(4).unwrap(), [0, 0, 0, 7][..]);
        assert!(receiver.read_bytes(whole.len()).unwrap() == whole);
        assert_eq!(receiver.read_bytes(5).unwrap_err().kind(), ErrorKind::UnexpectedEof);
        writer.join().unwrap().unwrap();
    }
}

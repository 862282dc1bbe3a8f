//! The HTTP port.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};

use crate::context::AdapterContext;

/// The response to a connection beyond the maximum.
pub(crate) const TOO_MANY_CONNECTIONS: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";

/// Serves one connection until it ends.
pub(crate) async fn serve(
    _stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    _context: Arc<AdapterContext>,
) -> io::Result<()> {
    Ok(())
}

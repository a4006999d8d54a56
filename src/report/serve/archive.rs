//! Streams a whole run as an archive.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use tokio::sync::mpsc::{Receiver, Sender, channel};

use super::Body;
use crate::text::secret::stored;

/// The number of chunks that may wait to be sent, and the size of each chunk.
const WAITING: usize = 8;
const PIECE_BYTES: usize = 1 << 16;

type Piece = io::Result<Bytes>;

/// Streams a run as a gzipped tar, with the run's name as the top-level directory.
pub fn of(run: PathBuf) -> Body {
    let (sender, receiver) = channel::<Piece>(WAITING);
    tokio::task::spawn_blocking(move || {
        let packed = pack(&run, Pieces(sender.clone()));
        if let Err(error) = packed {
            // Tell the client that the archive is truncated. Sending fails if the client is gone.
            let _ = sender.blocking_send(Err(error));
        }
    });
    let pieces = stream::unfold(receiver, |mut receiver: Receiver<Piece>| async {
        let piece = receiver.recv().await?;
        Some((piece.map(Frame::data), receiver))
    });
    StreamBody::new(pieces).boxed_unsync()
}

fn pack(run: &Path, out: Pieces) -> io::Result<()> {
    let out = io::BufWriter::with_capacity(PIECE_BYTES, out);
    let mut archive = tar::Builder::new(GzEncoder::new(out, Compression::fast()));
    let name = run.file_name().unwrap_or_default();
    add(&mut archive, run, Path::new(name))?;
    archive.into_inner()?.finish()?.flush()
}

/// Adds a directory recursively. Skips symlinks, pipes and sockets, which are not portable.
fn add(archive: &mut tar::Builder<impl Write>, folder: &Path, name: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (path, name) = (entry.path(), name.join(entry.file_name()));
        let kind = entry.file_type()?;
        if kind.is_dir() && entry.file_name() != stored::FOLDER {
            add(archive, &path, &name)?;
        } else if kind.is_file() {
            let file = File::open(path)?;
            let mut header = tar::Header::new_gnu();
            header.set_metadata(&file.metadata()?);
            // Files of an active run can change size, so pad or truncate to match the tar header.
            let size = header.size()?;
            let content = file.chain(io::repeat(0)).take(size);
            archive.append_data(&mut header, name, content)?;
        }
    }
    Ok(())
}

struct Pieces(Sender<Piece>);

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(bytes)));
        sent.map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

//! Downloads of byte ranges.

use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use object_store::{GetOptions, GetResultPayload};

use super::stats::describe;
use super::{Request, Store};
use crate::error::{Error, Result};

impl Store {
    /// Downloads a range of an object that must have `object_len` bytes.
    pub(crate) async fn get_range(&self, key: &str, object_len: u64, range: Range<u64>) -> Result<Bytes> {
        let (sender, receiver) = std::sync::mpsc::channel();
        let lens = vec![(range.end - range.start) as usize];
        self.get_pieces(key, object_len, range.start, lens, move |piece| drop(sender.send(piece))).await?;
        receiver.try_recv().map_err(|_| Error::unavailable(key, "the response was empty"))
    }

    /// Downloads consecutive pieces from `start` on with one request, and passes each to `deliver` as soon as it is complete.
    /// Each piece has its own allocation, so that the cache can free it alone.
    pub(crate) async fn get_pieces(
        &self,
        key: &str,
        object_len: u64,
        start: u64,
        lens: Vec<usize>,
        mut deliver: impl FnMut(Bytes) + Send + 'static,
    ) -> Result<()> {
        let (client, path) = (self.shared.client.clone(), self.path(key)?);
        let total: u64 = lens.iter().map(|&len| len as u64).sum();
        let download = async move {
            let options =
                GetOptions { range: Some((start..start.saturating_add(total)).into()), ..GetOptions::default() };
            let response = match client.get_opts(&path, options).await {
                Ok(response) => response,
                Err(error) if is_beyond_the_end(&error) => return Ok(Some(format!("it ends before byte {start}"))),
                Err(error) => return Err(error),
            };
            // This check also precedes every allocation of a length from the manifest.
            if response.meta.size != object_len {
                return Ok(Some(format!("it has {} bytes instead of {object_len}", response.meta.size)));
            }
            match response.payload {
                GetResultPayload::File(file, _) => {
                    let (file, mut position) = (Arc::new(file), start);
                    for len in lens {
                        let file = file.clone();
                        let read = tokio::task::spawn_blocking(move || {
                            let mut piece = vec![0; len];
                            file.read_exact_at(&mut piece, position).map(|()| piece)
                        });
                        deliver(read.await?.map_err(failure)?.into());
                        position += len as u64;
                    }
                }
                GetResultPayload::Stream(mut chunks) => {
                    let mut chunk = Bytes::new();
                    for len in lens {
                        let mut piece = Vec::with_capacity(len);
                        while piece.len() < len {
                            if chunk.is_empty() {
                                chunk = chunks.next().await.ok_or_else(|| failure("the response ended early"))??;
                            }
                            let taken = chunk.len().min(len - piece.len());
                            piece.extend_from_slice(&chunk[..taken]);
                            chunk.advance(taken);
                        }
                        deliver(piece.into());
                    }
                    // The connection is reused only after the end of the response has been read.
                    chunks.next().await;
                }
            }
            Ok(None)
        };
        if let Some(reason) = self.request(Request::Get, key, download).await? {
            return Err(Error::corrupt(key, reason));
        }
        self.shared.recorder.stats.lock().bytes_read += total;
        Ok(())
    }
}

/// Whether a range began after the end of the object. The client has no variant for this, for a server or for a file.
fn is_beyond_the_end(error: &object_store::Error) -> bool {
    let text = describe(error);
    text.contains("416 Range Not Satisfiable") || text.contains("Wanted range starting at")
}

fn failure(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> object_store::Error {
    object_store::Error::Generic { store: "download", source: source.into() }
}

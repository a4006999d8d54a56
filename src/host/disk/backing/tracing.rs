//! Adds to each change what the model does not need, but a recording does.

use std::io;
use std::time::Instant;

use super::Backing;
use crate::host::disk::image::{Form, Image, Times};
use crate::host::disk::model::{Change, Inode, REPLACED_BYTES_MAX, Relink};
use crate::host::disk::trace::{Step, Touched, Trace};

impl Backing {
    /// Everything must be durable.
    pub fn begin_trace(&mut self) -> io::Result<()> {
        self.trace = Some(Trace::new(Image::read(&self.root)?));
        Ok(())
    }

    pub fn take_trace(&mut self) -> Option<Trace> {
        self.trace.take()
    }

    pub fn is_tracing(&self) -> bool {
        self.trace.as_ref().is_some_and(|it| it.cut.is_none())
    }

    /// Like [`Self::write`], for pages of a memory map.
    pub fn write_back(&mut self, file: Inode, offset: u64, data: &[u8]) -> io::Result<()> {
        let known = self.trace.as_ref().map_or(0, |it| it.steps.len());
        self.write(file, offset, data)?;
        if let Some(step) = self.trace.as_mut().and_then(|it| it.steps.get_mut(known)) {
            step.is_mapped = true;
        }
        Ok(())
    }

    pub fn has_written_back_since(&self, time: Instant) -> bool {
        let steps = self.trace.iter().flat_map(|it| &it.steps).rev();
        steps.take_while(|it| it.at >= time).any(|it| it.is_mapped)
    }

    /// The recording now has each write through a memory map from before `began`.
    pub fn note_flush(&mut self, began: Instant) {
        if let Some(trace) = &mut self.trace {
            trace.flushes.push(began..Instant::now());
        }
    }

    pub(super) fn add_to_trace(&mut self, change: &Change) {
        if self.is_tracing() {
            let step = self.step(change).map_err(|error| error.to_string());
            if let Some(trace) = &mut self.trace {
                trace.push(step);
            }
        }
    }

    fn step(&mut self, change: &Change) -> io::Result<Step> {
        let mut step = Step {
            at: Instant::now(),
            change: change.clone(),
            data: Vec::new(),
            is_mapped: false,
            form: None,
            times: Vec::new(),
        };
        let mut touched = Vec::from_iter(change.inode().filter(|_| !change.is_sync()));
        if let Change::Names(relink) = change {
            let links = relink
                .moves()
                .into_iter()
                .flat_map(|it| [it.before, it.after]);
            touched.extend(links.flatten().map(|it| it.dir));
        }
        for inode in touched {
            let found = self.attributes(inode)?;
            let times = Times {
                accessed: found.atime,
                modified: found.mtime,
            };
            step.times.push(Touched { inode, times });
        }
        match change {
            Change::Attribute { inode, .. }
            | Change::Names(Relink::Create { inode, .. } | Relink::Link { inode, .. }) => {
                step.form = Some(Form::read(&self.path(*inode))?);
            }
            Change::Data { file, edit } => {
                let bytes = edit.range.end - edit.range.start;
                if bytes > REPLACED_BYTES_MAX {
                    return Err(io::Error::other(format!("one call zeroed {bytes} bytes")));
                }
                step.data = self.read(*file, edit.range.start, bytes as usize)?;
            }
            _ => {}
        }
        Ok(step)
    }
}

//! Fits the faults of a run to a store that keeps its data only in memory.

use crate::faults::choice::ONE;
use crate::faults::request::Request;
use crate::faults::{Family, families};
use crate::targets::description::Description;

/// Refuses a fault of the disk. A kill or a restart hits one node, unless it names its victims.
pub(super) fn fitted(request: Request, target: &Description) -> Result<Request, String> {
    let effects = request.effects();
    if target.defines(request.family()) {
        return Ok(request);
    }
    if target.lacks_disk_for(effects) {
        return Err(format!(
            "`{request}` needs a disk, but target {} has `in-memory = true`; choose another fault, \
             such as kill or partition",
            target.name
        ));
    }
    let may_hit_one = |family: &Family| request.is_of(family) && family.usual.contains(&ONE.name);
    if target.is_emptied_by(effects) && request.places().is_none() && families().any(may_hit_one) {
        return Ok(request.on(&ONE));
    }
    Ok(request)
}

/// The faults of a random mix overlap, and a restart beside another fault is not promised.
pub(super) fn left_out_of_mixes(target: &Description) -> Vec<&'static str> {
    let is_left_out = |family: &&'static Family| {
        let effects = Request::of(family).effects();
        target.lacks_disk_for(effects) || target.is_emptied_by(effects)
    };
    families()
        .filter(is_left_out)
        .map(|family| family.name)
        .collect()
}

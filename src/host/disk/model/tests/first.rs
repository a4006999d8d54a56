//! The rules that stored plans keep.

use super::*;

#[test]
fn a_prefix_of_appended_data_survives() {
    let mut disk = Memory::with_old(FIRST, 5);
    disk.write("f", 5, b'B', 1);
    disk.write("f", 6, b'C', 2);
    disk.assert_states(&["f=A5", "f=A5,B1", "f=A5,B1,C1", "f=A5,B1,C2"]);
    assert_eq!(disk.reasons(), [(3, Reason::NotSynced)]);
    disk.call(Change::sync, "f");
    disk.assert_states(&["f=A5,B1,C2"]);
}

#[test]
fn each_sector_holds_one_of_its_versions() {
    let mut disk = Memory::with_old(FIRST, 2 * SECTOR);
    disk.write("f", 0, b'B', 2 * SECTOR);
    disk.write("f", SECTOR, b'C', SECTOR);
    disk.assert_states(&[
        "f=A1024",
        "f=A512,B512",
        "f=A512,C512",
        "f=B512,A512",
        "f=B1024",
        "f=B512,C512",
    ]);
    assert_eq!(disk.clean(), "f=A1024");
}

#[test]
fn appended_data_brings_the_rest_of_its_sector() {
    let mut disk = Memory::with_old(FIRST, 4);
    disk.write("f", 0, b'B', 2);
    disk.write("f", 4, b'C', 1);
    disk.assert_states(&["f=A4", "f=B2,A2", "f=B2,A2,C1"]);
}

#[test]
fn a_truncated_file_never_mixes_old_and_new_data() {
    let mut disk = Memory::with_old(FIRST, 3);
    disk.resize("f", 0);
    disk.write("f", 0, b'B', 2);
    disk.assert_states(&["f=A3", "f=", "f=B1", "f=B2"]);
    disk.call(Change::Close, "f");
    disk.assert_states(&["f=A3", "f=B2"]);
}

#[test]
fn only_a_rename_that_replaces_a_file_flushes_the_data() {
    let mut disk = Memory::with_old(FIRST, 3);
    disk.write("tmp", 0, b'B', 2);
    disk.rename("tmp", "f");
    disk.model.record(Change::SyncDirectory(ROOT));
    disk.assert_states(&["f=B2"]);
    disk.write("g.tmp", 0, b'C', 2);
    assert_eq!(disk.reasons(), [(2, Reason::NeverSynced)]);
    disk.rename("g.tmp", "g");
    disk.model.record(Change::SyncDirectory(ROOT));
    assert_eq!(disk.clean(), "f=B2 g=");
    assert_eq!(
        disk.reasons(),
        [(
            2,
            Reason::RenamedFirst {
                from: "g.tmp".into()
            }
        )]
    );
}

#[test]
fn any_sync_commits_all_names_and_sizes() {
    let mut disk = Memory::with_old(FIRST, 9);
    disk.resize("f", 4);
    disk.write("f", 4, b'B', 2);
    disk.write("g", 0, b'C', 2);
    assert_eq!(disk.clean(), "f=A9");
    disk.call(Change::sync, "log");
    assert_eq!(disk.clean(), "f=A4 g= log=");
}

#[test]
fn an_append_does_not_overtake_an_earlier_name() {
    let mut disk = Memory::with_old(FIRST, 1);
    disk.open("g");
    disk.write("f", 1, b'B', 1);
    disk.assert_states(&["f=A1", "f=A1 g=", "f=A1,B1 g="]);
}

#[test]
fn posix_keeps_a_name_only_if_its_directory_was_synced() {
    let mut disk = Memory::new(Rules {
        is_strict: true,
        ..FIRST
    });
    disk.write("lost", 0, b'A', 1);
    disk.call(Change::sync, "lost");
    disk.write("tmp", 0, b'B', 1);
    disk.call(Change::sync, "tmp");
    assert_eq!(disk.clean(), "");
    disk.rename("tmp", "new/x");
    disk.model.record(Change::SyncDirectory(OTHER));
    disk.assert_states(&["new/x=B1", "lost=A1 new/x=B1"]);
}

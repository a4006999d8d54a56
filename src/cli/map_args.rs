//! The options that describe a history's layout, for `check` and `convert`.

use std::fs::File;
use std::io::Read;

use clap::Args;
use faultbench_checkers::formats::Map;

const MAP_FILE_BYTES_MAX: u64 = 1 << 20;

#[derive(Args)]
pub struct MapArgs {
    /// Where the file keeps each part of an operation, and what its words mean, as in
    /// 'process=who,f=In.Op,start=t0,end=t1,Err:ErrNoKey=absent' [default: infer]
    #[arg(long, value_name = "ENTRIES", value_parser = |text: &str| text.parse::<Map>())]
    map: Vec<Map>,

    /// A file with the entries of --map, one per line; --map takes precedence
    #[arg(long, value_name = "FILE", value_parser = read)]
    map_file: Option<Map>,
}

impl MapArgs {
    pub fn joined(&self) -> Map {
        let mut joined = self.map_file.clone().unwrap_or_default();
        self.map.iter().for_each(|map| joined.add(map));
        joined
    }
}

fn read(path: &str) -> Result<Map, String> {
    let mut text = String::new();
    let read = File::open(path)
        .and_then(|file| file.take(MAP_FILE_BYTES_MAX + 1).read_to_string(&mut text));
    match read.map_err(|error| format!("cannot read it: {error}"))? as u64 {
        ..=MAP_FILE_BYTES_MAX => text.parse(),
        _ => Err(format!(
            "a map file has at most {} MiB",
            MAP_FILE_BYTES_MAX >> 20
        )),
    }
}

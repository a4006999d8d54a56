//! Gets an image by its name, with the programs that the user has: Docker, Podman or skopeo.

use std::fmt;
use std::io;
use std::process::{Command, Stdio};

use super::archive::Archive;
use super::{Image, Store};
use crate::host::claim::Claim;

const ENGINES: [&str; 2] = ["docker", "podman"];
const SKOPEO: &str = "skopeo";

/// Where an image was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Program(&'static str),
    /// No engine has the image, so this is what the name stood for in an earlier run.
    Cache,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Program(program) => write!(f, "from {program}"),
            Source::Cache => write!(f, "cached by an earlier run; no engine could confirm it"),
        }
    }
}

impl Store {
    /// Finds the image that `name` stands for. Engines come before the cache, because the name may
    /// have been given to a new image. The error says what each program answered.
    pub fn find(&self, name: &str) -> Result<(Image, Source), String> {
        let mut answers = Vec::new();
        if let Some(found) = self.of_engines(name, &mut answers)? {
            return Ok(found);
        }
        if let Some(image) = self.recall(name)? {
            return Ok((image, Source::Cache));
        }
        let scratch =
            Claim::new_dir(&self.dir, ".pull").map_err(|error| self.cannot_write(&error))?;
        let file = scratch.path().join("image.tar");
        let to = format!("docker-archive:{}", file.display());
        let copy = ["copy", "--quiet", &format!("docker://{name}"), &to];
        match output(SKOPEO, &copy, Stdio::null()) {
            Ok(_) => return Ok((self.import(&file, name)?, Source::Program(SKOPEO))),
            Err(answer) => answers.push(answer),
        }
        Err(answers.join("; "))
    }

    /// Gets an image from an engine by its digest, even if it has lost its name.
    pub fn find_digest(&self, digest: &str) -> Result<Option<Image>, String> {
        let found = self.of_engines(digest, &mut Vec::new())?;
        Ok(found
            .map(|(image, _)| image)
            .filter(|it| it.digest == digest))
    }

    fn of_engines(
        &self,
        name: &str,
        answers: &mut Vec<String>,
    ) -> Result<Option<(Image, Source)>, String> {
        for engine in ENGINES {
            let inspect = ["image", "inspect", "--format", "{{.Id}}", "--", name];
            match output(engine, &inspect, Stdio::piped()) {
                Ok(id) => {
                    let image = self.of_engine(engine, id.trim())?;
                    let noted = self.remember(name, &image.digest);
                    noted.map_err(|error| self.cannot_write(&error))?;
                    return Ok(Some((image, Source::Program(engine))));
                }
                Err(answer) => answers.push(answer),
            }
        }
        Ok(None)
    }

    /// An engine's id is not always the configuration's digest, so it is remembered like a name.
    fn of_engine(&self, engine: &str, id: &str) -> Result<Image, String> {
        if let Some(image) = self.recall(id)? {
            return Ok(image);
        }
        let cannot = |error| self.cannot_write(&error);
        let save = |format: &[&str]| {
            let file = tempfile::tempfile_in(&self.dir).map_err(cannot)?;
            let to_file = file.try_clone().map_err(cannot)?;
            output(engine, &[&["save"], format, &[id]].concat(), to_file.into()).map(|_| file)
        };
        // Podman cannot convert zstd layers to Docker's format, which alone keeps health checks.
        let file = save(&[]).or_else(|why| save(&["--format=oci-archive"]).or(Err(why)))?;
        let archive = Archive::of_tar(file).map_err(|error| error.to_string());
        let image = archive.and_then(|archive| self.add(&archive, id));
        image.map_err(|problem| format!("the output of `{engine} save {id}`: {problem}"))
    }

    fn cannot_write(&self, error: &io::Error) -> String {
        format!("cannot write to {}: {error}", self.dir.display())
    }
}

/// Runs a program. Returns its output if `stdout` is a pipe, or its complaint if it fails.
fn output(program: &str, args: &[&str], stdout: Stdio) -> Result<String, String> {
    let mut command = Command::new(program);
    match command.args(args).stdout(stdout).output() {
        Ok(ran) if ran.status.success() => Ok(String::from_utf8_lossy(&ran.stdout).into_owned()),
        Ok(ran) => {
            let said = String::from_utf8_lossy(&ran.stderr);
            let last = said.trim().lines().last().unwrap_or("it failed");
            Err(format!("{program}: {last}"))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(format!("{program} is not installed"))
        }
        Err(error) => Err(format!("{program}: {error}")),
    }
}

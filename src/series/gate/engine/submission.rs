//! What a gate's directory remembers of its latest job, so that `--resume` can return to it.

use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use super::{Engine, Job};
use crate::series::record::Builds;
use crate::text::file::replace;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Submission {
    pub id: String,
    pub shards: usize,
    /// See [`Engine::place`].
    pub place: Option<String>,
    /// See [`Job::options`].
    pub options: Option<String>,
    pub builds: Builds,
    /// Somebody has followed the job to its end.
    pub is_collected: bool,
}

fn file(engine: &dyn Engine, job: &Job) -> PathBuf {
    job.folder.path().join(engine.name())
}

fn builds_of(job: &Job) -> Builds {
    let mut builds = job.builds.clone();
    let image = job.resources.image.clone();
    builds.0.extend(image.map(|it| ("image".to_owned(), it)));
    builds
}

impl Submission {
    pub fn new(id: String, engine: &dyn Engine, job: &Job) -> Submission {
        Submission {
            id,
            shards: job.resources.count(),
            place: engine.place(),
            options: job.options.clone(),
            builds: builds_of(job),
            is_collected: false,
        }
    }

    pub fn load(engine: &dyn Engine, job: &Job) -> Option<Submission> {
        let text = fs::read_to_string(file(engine, job)).ok()?;
        // Earlier versions wrote only the id.
        Some(serde_json::from_str(&text).unwrap_or_else(|_| Submission {
            id: text,
            shards: job.resources.count(),
            ..Submission::default()
        }))
    }

    pub fn save(&self, engine: &dyn Engine, job: &Job) -> io::Result<()> {
        replace(&file(engine, job), serde_json::to_vec(self)?)
    }

    /// Whether `job` would test the same image, target files, programs and plans.
    pub fn has_build_of(&self, job: &Job) -> bool {
        Builds::agree([&self.builds, &builds_of(job)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::engine::slurm::Slurm;
    use crate::series::gate::engine::tests::job;
    use crate::series::gate::journal::Folder;

    #[test]
    fn a_job_is_remembered_with_its_image_and_an_earlier_id_is_read() {
        let store = tempfile::tempdir().unwrap();
        let with = |image: &str| Job {
            folder: Folder::of(store.path(), "night"),
            ..job(toml::from_str(&format!("image = '{image}'")).unwrap())
        };
        let job = with("old");
        job.folder.prepare(&[], None, false).unwrap();
        assert_eq!(Submission::load(&Slurm, &job), None);
        for id in ["7", "7;far", "faultbench-night-1800000000"] {
            fs::write(job.folder.path().join("slurm"), id).unwrap();
            let earlier = Submission::load(&Slurm, &job).unwrap();
            assert_eq!((&*earlier.id, earlier.shards), (id, 4));
            assert!(!earlier.is_collected && earlier.has_build_of(&job));
        }
        let new = Submission::new("8".to_owned(), &Slurm, &job);
        new.save(&Slurm, &job).unwrap();
        assert_eq!(Submission::load(&Slurm, &job), Some(new.clone()));
        assert!(new.has_build_of(&job) && !new.has_build_of(&with("new")));
    }
}

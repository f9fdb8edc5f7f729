//! Reader of a Dockerfile that adds files and a command to a server's image.

use super::interpolation::ComposeEnvironment;
use crate::files::containers::external::ExternalFiles;
use crate::files::containers::file_text::FileText;
use crate::files::containers::files::{ContainerFiles, ContainerMount, HOST_PREFIX, MountKind};
use crate::files::containers::image::ContainerImage;
use crate::files::containers::shell::{self, split_words};
use crate::files::containers::spec::ContainerSpec;
use crate::process::VolumeLifetime;
use crate::source::{InputLine, is_listed};

/// The path at which `COPY` sees the build context.
const CONTEXT: &str = "/.context";

/// Returns the container that `dockerfile` describes. `arguments` has the values of its `ARG`s.
pub fn build(
    dockerfile: &FileText,
    context: &str,
    arguments: ComposeEnvironment,
    external: &ExternalFiles<'_>,
) -> ContainerSpec {
    let mut build = ImageBuild {
        spec: ContainerSpec::default(),
        files: ContainerFiles::new(ContainerImage::default(), external),
        environment: arguments,
    };
    // With the build context mounted, `COPY` can read it like any other directory.
    build.files.mounts.push(ContainerMount {
        target: CONTEXT.to_owned(),
        source: format!("{HOST_PREFIX}{context}"),
        kind: MountKind::External,
        storage: VolumeLifetime::Container,
        is_read_only: true,
    });

    for line in join_continuations(dockerfile) {
        if build.apply(&line).is_none() {
            build.spec.build_doubt.get_or_insert(
                line.place
                    .with_text("depends on a step of its Dockerfile that Rebound does not follow"),
            );
        }
    }

    ContainerSpec {
        image_files: build.files.contents,
        working_directory: Some(build.files.working_directory),
        ..build.spec
    }
}

fn join_continuations(dockerfile: &FileText) -> Vec<InputLine> {
    let mut instructions: Vec<InputLine> = Vec::new();
    for line in dockerfile.iter().filter(|line| line.has_content()) {
        if let Some(open) = instructions
            .last_mut()
            .filter(|last| last.text.ends_with('\\'))
        {
            open.text.pop();
            open.text += line.text.trim_end();
        } else {
            instructions.push(line.place.with_text(line.text.trim()));
        }
    }
    instructions
}

struct ImageBuild<'t> {
    spec: ContainerSpec,
    files: ContainerFiles<'t>,
    /// The values of `ARG` and `ENV`.
    environment: ComposeEnvironment,
}

impl ImageBuild<'_> {
    /// Applies one instruction. Returns `None` if it is not understood.
    fn apply(&mut self, line: &InputLine) -> Option<()> {
        let (keyword, rest) = line.text.split_once([' ', '\t'])?;
        // The arguments are a JSON list or plain text. Only `words` has its variables replaced.
        let expanded = self.environment.interpolate(rest);
        let mut words: Vec<String> =
            serde_json::from_str(&expanded).unwrap_or_else(|_| split_words(&expanded));
        words.retain(|word| !is_listed(word, "--chown=* --chmod=* --platform=* --link"));

        let command: Vec<String> = serde_json::from_str(rest)
            .unwrap_or_else(|_| ["sh", "-c", rest].map(str::to_owned).into());
        let command: Vec<InputLine> = command
            .into_iter()
            .map(|word| line.place.with_text(word))
            .collect();

        match &*keyword.to_ascii_uppercase() {
            "FROM" => {
                // Each stage starts afresh, so the last one describes the image.
                self.spec = ContainerSpec::default();
                self.spec.set_image(words.first()?);
                self.files.image = self.spec.image.clone();
                self.files.contents.clear();
            }
            "ARG" => {
                for word in &words {
                    let (name, value) = word.split_once('=').unwrap_or((word, ""));
                    // A value from the service's `build.args` outranks this default.
                    self.environment
                        .values
                        .entry(name.to_owned())
                        .or_insert(value.to_owned());
                }
            }
            "ENV" if !words.first()?.contains('=') => {
                self.set_variable(&words[0], &words[1..].join(" "))
            }
            "ENV" => {
                for word in words {
                    let (name, value) = word.split_once('=')?;
                    self.set_variable(name, value);
                }
            }
            "WORKDIR" => {
                self.files.working_directory = self.files.absolute(words.first()?);
                self.files.create_directory(".");
            }
            "CMD" => self.spec.arguments = command,
            "ENTRYPOINT" => self.spec.entrypoint = command,
            "EXPOSE" | "HEALTHCHECK" | "LABEL" | "MAINTAINER" | "USER" | "VOLUME" => {}
            // The build steps of an application's image are not followed.
            _ if !self.spec.image.resembles_official()
                && !self.spec.image.is_bitnami
                && !self.spec.image.is_plain() =>
            {
                return None;
            }
            "COPY" | "ADD" => return self.copy(line, &words),
            "RUN" => return self.run(&command),
            _ => return None,
        }
        Some(())
    }

    fn set_variable(&mut self, name: &str, value: &str) {
        self.environment
            .values
            .insert(name.to_owned(), value.to_owned());
        self.spec.variables.export(name, value.to_owned());
    }

    fn run(&mut self, command: &[InputLine]) -> Option<()> {
        let mut variables = self.spec.variables.clone();
        for (name, value) in &self.environment.values {
            variables.export(name, value.clone());
        }
        let outcome = shell::trace(command, variables, &mut self.files);
        (outcome.doubt.is_none() && !outcome.has_failed).then_some(())
    }

    fn copy(&mut self, line: &InputLine, words: &[String]) -> Option<()> {
        let (target, patterns) = words.split_last()?;
        for pattern in patterns {
            let path = format!("{CONTEXT}/{pattern}");
            let is_directory = self.files.has_directory(&path);
            let directory = if is_directory || target.ends_with('/') {
                target.clone()
            } else {
                format!("{target}/..")
            };
            self.files.create_directory(&directory);
            let sources = if is_directory {
                self.files.matching(&format!("{path}/*"))
            } else if path.contains('*') {
                self.files.matching(&path)
            } else {
                self.files.read(&path).map(|_| vec![path])?
            };
            let command = ["cp", "-r"]
                .into_iter()
                .chain(sources.iter().chain([target]).map(String::as_str));
            self.run(
                &command
                    .map(|word| line.place.with_text(word))
                    .collect::<Vec<_>>(),
            )?;
        }
        Some(())
    }
}

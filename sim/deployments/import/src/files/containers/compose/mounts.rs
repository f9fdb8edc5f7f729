//! The volumes, configs and secrets of a Compose service.

use super::service::ComposeService;
use crate::files::containers::field::ManifestField;
use crate::files::containers::file_text::FileText;
use crate::files::containers::files::{
    ContainerEntry, ContainerMount, HOST_PREFIX, MountKind, normalize,
};
use crate::files::containers::spec::ContainerSpec;
use crate::process::VolumeLifetime;
use crate::template::is_unknown;

/// Returns a volume without a name.
fn private_mount(target: &str, storage: VolumeLifetime) -> ContainerMount {
    ContainerMount {
        target: normalize(target),
        source: format!("volume/{}", target.replace('/', "_")),
        kind: MountKind::Private,
        storage,
        is_read_only: false,
    }
}

fn host_mount(source: &str, target: &str) -> ContainerMount {
    ContainerMount {
        source: format!("{HOST_PREFIX}{}", source.trim_end_matches('/')),
        kind: MountKind::External,
        ..private_mount(target, VolumeLifetime::Persistent)
    }
}

impl ComposeService<'_> {
    /// Adds the service's volumes, `tmpfs` mounts, configs and secrets to `spec`.
    pub(super) fn add_mounts(&self, spec: &mut ContainerSpec) {
        // The first of equal targets wins, so that of the last file comes first.
        for entry in self.items("volumes").into_iter().rev() {
            spec.mounts.push(self.read_volume(entry));
        }
        for entry in self.texts("tmpfs") {
            let target = entry.split(':').next().unwrap_or_default();
            spec.mounts
                .push(private_mount(target, VolumeLifetime::Container));
        }
        for (section, folder) in [("configs", ""), ("secrets", "/run/secrets")] {
            for entry in self.items(section) {
                self.add_config_or_secret(section, folder, entry, spec);
            }
        }
    }

    /// Adds an entry of the `section` `configs` or `secrets`. A relative target is in `folder`.
    fn add_config_or_secret(
        &self,
        section: &str,
        folder: &str,
        entry: ManifestField<'_>,
        spec: &mut ContainerSpec,
    ) {
        entry.ignore("uid gid mode");
        let name = entry.text().unwrap_or(entry.text_at("source"));
        let target = self.text(entry.at("target")).unwrap_or(name.to_owned());
        let target = if target.starts_with('/') {
            target
        } else {
            format!("{folder}/{target}")
        };

        let definition = self.project.resource(section, name);
        let environment = &self.project.environment;
        let text = if definition.has("content") {
            definition
                .at("content")
                .file_text()
                .map_lines(|line| Some(environment.interpolate(line)))
        } else if let Some(variable) = definition.at("environment").text() {
            FileText::new(definition.place(), &environment.get(variable))
        } else {
            let source = self.text(definition.at("file")).unwrap_or(name.to_owned());
            spec.mounts.push(ContainerMount {
                is_read_only: true,
                ..host_mount(&source, &target)
            });
            return;
        };

        // Compose copies such a text into the container, and so into any volume there.
        let mut files = spec.files(
            &Default::default(),
            Default::default(),
            &self.project.external,
        );
        files
            .contents
            .insert(files.resolve(&target).1, ContainerEntry::File(text));
        spec.image_files = files.contents;
    }

    /// Reads an entry of `volumes`, which is either `SOURCE:TARGET:MODE` or an object.
    fn read_volume(&self, entry: ManifestField<'_>) -> ContainerMount {
        entry.ignore("bind consistency tmpfs volume.nocopy");
        let [source, target, kind, read_only] = ["source", "target", "type", "read_only"]
            .map(|key| self.text(entry.at(key)).unwrap_or_default());
        let short = self.text(entry);
        let parts: Vec<&str> = short.iter().flat_map(|text| text.split(':')).collect();
        let (source, target, mode) = match parts[..] {
            [] => (
                &*source,
                &*target,
                if read_only == "true" { "ro" } else { "" },
            ),
            [target] => ("", target, ""),
            // A Windows path has a colon of its own.
            [.., source, target, mode] if !mode.starts_with('/') => (source, target, mode),
            [.., source, target] => (source, target, ""),
        };

        let options = self.project.resource("volumes", source).at("driver_opts");
        let is_tmpfs = kind == "tmpfs" || options.text_at("type") == "tmpfs";
        let storage = if is_tmpfs {
            VolumeLifetime::Container
        } else {
            VolumeLifetime::Persistent
        };
        let mut mount = private_mount(target, storage);
        if kind == "bind" || source.starts_with(['.', '/', '~', '\\']) || is_unknown(source) {
            mount = host_mount(source, target);
        } else if options.text_at("o").contains("bind") {
            mount = host_mount(&self.text(options.at("device")).unwrap_or_default(), target);
        } else if !source.is_empty() {
            mount.source = format!("volume/{source}");
            mount.kind = MountKind::Shared;
        }
        mount.is_read_only = mode.split(',').any(|option| option == "ro");
        mount
    }
}

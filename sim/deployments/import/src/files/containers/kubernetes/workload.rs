//! The pods of a StatefulSet, or of another object that creates pods.

use itertools::Itertools;

use super::container::ContainerReader;
use super::{DEFAULT_GRACE, ObjectIndex, affinity, report_object};
use crate::files::InitInputs;
use crate::files::containers::external::ExternalFiles;
use crate::files::containers::field::{ManifestField, parse_count};
use crate::files::containers::image::ContainerImage;
use crate::files::containers::spec::{PodAlias, PodSpec};
use crate::notes::{ImportNotes, UnknownScope, UnreadKind};
use crate::process::{ContainerFacts, PodReadiness, RestartPolicy, UpdateStrategy, VolumeLifetime};
use crate::source::is_listed;

/// The fields that cannot change a drill. The retention policy applies only to scaling and deletion,
/// a missed deadline only sets a status, and the history serves rollbacks. The others name or label
/// objects, which are read where a mount or a Service refers to them.
const HARMLESS_WORKLOAD_FIELDS: &str = "persistentVolumeClaimRetentionPolicy \
    progressDeadlineSeconds revisionHistoryLimit selector template.metadata volumeClaimTemplates";
/// The same for a pod. These spread the pods, as a drill does; affect the time to schedule one, which
/// is part of the assumed boot time; or grant access that only an unknown program would use.
const HARMLESS_POD_FIELDS: &str = "affinity.podAntiAffinity \
    automountServiceAccountToken dnsPolicy=ClusterFirst enableServiceLinks hostIPC \
    hostNetwork=false hostPID hostUsers imagePullSecrets preemptionPolicy priority \
    priorityClassName schedulerName serviceAccount serviceAccountName shareProcessNamespace \
    tolerations topologySpreadConstraints";
/// These give a Service its addresses, or choose among several pods, which is an unknown in itself.
const HARMLESS_SERVICE_FIELDS: &str = "clusterIP* external*Policy externalIPs \
    ipFamil* *oadBalancer* ports selector sessionAffinity* type";

pub(crate) struct KubernetesWorkload<'m> {
    pub object: ManifestField<'m>,
    /// The `metadata` and `spec` of its pods.
    pub template: ManifestField<'m>,
    /// All objects of the inputs.
    pub objects: &'m ObjectIndex<'m>,
}

impl<'m> KubernetesWorkload<'m> {
    fn name(&self) -> &'m str {
        self.object.at("metadata.name").text().unwrap_or("valkey")
    }

    pub(crate) fn namespace(&self) -> Option<&'m str> {
        self.object.at("metadata.namespace").text()
    }

    /// Returns the objects of one kind that may be in its namespace.
    pub(crate) fn neighbours(&self, kind: &str) -> impl Iterator<Item = ManifestField<'m>> {
        self.find([kind, "", ""])
    }

    /// Returns those with a key of the [`ObjectIndex`].
    pub(crate) fn find(
        &self,
        key: [&str; 3],
    ) -> impl Iterator<Item = ManifestField<'m>> + use<'_, 'm> {
        self.objects
            .get(&key.map(str::to_owned))
            .into_iter()
            .flatten()
            .copied()
            .filter(move |object| {
                object
                    .at("metadata.namespace")
                    .text()
                    .zip(self.namespace())
                    .is_none_or(|(theirs, own)| theirs == own)
            })
    }

    pub(crate) fn label<'a>(&'a self, key: &str, pod: &'a str) -> Option<&'a str> {
        // Only the controller of a StatefulSet adds these labels.
        let is_stateful = self.object.text_at("kind") == "StatefulSet";
        match key {
            "statefulset.kubernetes.io/pod-name" if is_stateful => Some(pod),
            "apps.kubernetes.io/pod-index" if is_stateful => pod.rsplit('-').next(),
            _ => self.template.at("metadata.labels").child(key).text(),
        }
    }

    pub(crate) fn has_labels(&self, selector: ManifestField<'_>, pod: &str) -> bool {
        selector
            .fields()
            .all(|(key, value)| self.label(key, pod) == value.text())
    }

    fn services(&self, pod: &str) -> impl Iterator<Item = ManifestField<'m>> {
        let keys = self
            .template
            .at("metadata.labels")
            .fields()
            .map(|(key, _)| key)
            .chain([
                "statefulset.kubernetes.io/pod-name",
                "apps.kubernetes.io/pod-index",
            ])
            .unique();
        let candidates = keys
            .flat_map(|key| self.find(["Service", key, self.label(key, pod).unwrap_or_default()]));
        candidates
            .filter(|service| self.has_labels(service.at("spec.selector"), pod))
            .sorted_by_key(|service| service.place().line)
    }

    /// Returns the declared ports, except those of exporters.
    pub(crate) fn ports(&self) -> impl Iterator<Item = ManifestField<'m>> {
        let containers = self.template.at("spec.containers").items();
        containers
            .filter(|container| {
                !ContainerImage::new(container.text_at("image"), false).is_harmless()
            })
            .flat_map(|container| container.at("ports").items())
    }

    /// Adds its pods to `found`, and returns whether they run a server or a Sentinel.
    pub(crate) fn add_pods(
        &self,
        external: &ExternalFiles<'_>,
        found: &mut InitInputs,
        notes: &mut ImportNotes,
    ) -> bool {
        let mut errors = Vec::new();
        let mut number = |parent: ManifestField<'_>, key| {
            let field = parent.at("spec").at(key);
            parse_count(field.place(), key, field.text()?)
                .map_err(|error| errors.push(error))
                .ok()
        };
        let first = number(self.object, "ordinals.start").unwrap_or(0);
        let count = number(self.object, "replicas").unwrap_or(1);
        let grace = number(self.template, "terminationGracePeriodSeconds").unwrap_or(DEFAULT_GRACE);

        let mut has_servers = false;
        for ordinal in first..first + count {
            has_servers |= found.add_pod(self.pod(ordinal, grace), external, notes);
        }

        // Mistakes in a workload without servers do not matter.
        if has_servers {
            if let Err(key) = self.update_strategy() {
                self.report_strategy(key, notes);
            }
            notes.errors.extend(errors);
        }
        has_servers
    }

    fn report_strategy(&self, key: &str, notes: &mut ImportNotes) {
        let spec = self.object.at("spec");
        if spec.has(key) {
            notes.unread(UnreadKind::Field, spec.place(), key);
        } else if !notes.is_ignored(key) {
            notes.unknown_within(UnknownScope::Rollout, format!(
                "{}: a Deployment's default {key} starts each new pod beside the old one, which is \
                 not simulated. If that cannot affect a failover, pass --ignore {key}.",
                spec.place()
            ));
        }
    }

    /// Returns the names of the Services that select any of its pods.
    pub(crate) fn service_names(&self) -> impl Iterator<Item = &'m str> {
        let services = self.services("");
        services.map(|service| service.text_at("metadata.name"))
    }

    /// Returns the way in which its pods are replaced, or the field whose value is not simulated.
    fn update_strategy(&self) -> Result<UpdateStrategy, &'static str> {
        let key = match self.object.text_at("kind") {
            "StatefulSet" => "updateStrategy",
            "Deployment" | "DeploymentConfig" => "strategy",
            _ => return Ok(UpdateStrategy::Manual),
        };
        let field = self.object.at("spec").at(key);
        let limits = ["partition", "maxSurge", "maxUnavailable"]
            .map(|name| field.at("rollingUpdate").text_at(name));
        match (key, field.text_at("type"), limits) {
            ("strategy", "Recreate", _) => Ok(UpdateStrategy::Recreate),
            // By default a Deployment starts the new pod beside the old one.
            ("strategy", "" | "RollingUpdate", ["", "0" | "0%", "1"])
            | ("updateStrategy", "" | "RollingUpdate", ["" | "0", "", "" | "1"]) => {
                Ok(UpdateStrategy::Rolling)
            }
            _ => Err(key),
        }
    }

    fn unmounted_claim(&self) -> Option<&'m str> {
        let containers = self.template.at("spec.containers").items();
        let mounts = containers.flat_map(|container| container.at("volumeMounts").items());
        let mounted = mounts.map(|mount| mount.text_at("name")).collect_vec();

        let claims = self.object.at("spec.volumeClaimTemplates").items();
        claims
            .map(|claim| claim.text_at("metadata.name"))
            .find(|name| !mounted.contains(name))
    }

    /// Describes the pod with this `ordinal`, which has `grace` seconds from SIGTERM until SIGKILL.
    fn pod(&self, ordinal: u64, grace: u64) -> PodSpec {
        let spec = self.template.at("spec");
        let kind = self.object.text_at("kind");
        let name = if kind == "Pod" {
            self.name().to_owned()
        } else {
            format!("{}-{ordinal}", self.name())
        };

        let domain = |service: &str| {
            format!(
                "{service}.{}.svc.cluster.local",
                self.namespace().unwrap_or("default")
            )
        };
        let mut aliases = Vec::new();
        let mut service_places = Vec::new();
        let mut service_names = Vec::new();
        for service in self.services(&name) {
            let alias = service.text_at("metadata.name");
            aliases.push(alias.to_owned());
            service_places.push((alias.to_owned(), service.place().clone()));
            service_names.push(PodAlias {
                name: domain(alias),
                needs_readiness: service.text_at("spec.publishNotReadyAddresses") != "true",
                has_cluster_ip: service.text_at("spec.clusterIP") != "None",
            });
        }
        let governing = self
            .object
            .at("spec.serviceName")
            .text()
            .filter(|service| !service.is_empty());

        let labels = self.template.at("metadata.labels").fields();
        let is_parallel = self.object.text_at("spec.podManagementPolicy") == "Parallel";
        let min_ready = self
            .object
            .text_at("spec.minReadySeconds")
            .parse()
            .unwrap_or(0);

        let mut pod = PodSpec {
            kind: kind.to_owned(),
            is_updated_on_delete: self.object.text_at("spec.updateStrategy.type") == "OnDelete",
            host_name: name.clone(),
            dns_name: governing.map(|service| format!("{name}.{}", domain(service))),
            service_names,
            facts: ContainerFacts {
                starts_in_order: kind == "StatefulSet" && !is_parallel,
                update: self.update_strategy().unwrap_or(UpdateStrategy::Rolling),
                host: name,
                is_pod: true,
                // A pod's own DNS name resolves only if the Service in `serviceName` selects it.
                subdomain: governing
                    .map(str::to_owned)
                    .filter(|service| aliases.contains(service)),
                namespace: self.namespace().map(str::to_owned),
                restart: if spec.text_at("restartPolicy") == "Never" {
                    RestartPolicy::Never
                } else {
                    RestartPolicy::AT_ONCE
                },
                aliases,
                service_places,
                workload: self.name().to_owned(),
                storage: VolumeLifetime::Container,
                unmounted_claim: self.unmounted_claim().map(str::to_owned),
                readiness: PodReadiness {
                    min_ready,
                    ..PodReadiness::default()
                },
                labels: labels
                    .filter_map(|(key, value)| Some((key.to_owned(), value.text()?.to_owned())))
                    .collect(),
                avoided: affinity::avoided_pods(spec, self.namespace()),
                grace,
                ..ContainerFacts::default()
            },
            ..PodSpec::default()
        };

        // An init container that always restarts is a native sidecar, which runs beside the others.
        let (sidecars, initializers): (Vec<_>, Vec<_>) = spec
            .at("initContainers")
            .items()
            .partition(|container| container.text_at("restartPolicy") == "Always");
        let mut reader = ContainerReader {
            workload: self,
            pod: &mut pod,
        };
        for container in initializers {
            reader.add(container, true);
        }
        for container in spec.at("containers").items().chain(sidecars) {
            reader.add(container, false);
        }
        pod
    }

    /// Reports what [`Self::add_pods`] has not read, and the objects that act on the pods.
    pub(crate) fn report_unread(&self, notes: &mut ImportNotes) {
        let spec = self.template.at("spec");
        self.object.at("spec").ignore(HARMLESS_WORKLOAD_FIELDS);
        spec.ignore(HARMLESS_POD_FIELDS);
        for (key, field) in spec
            .at("securityContext")
            .fields()
            .chain(spec.at("nodeSelector").fields())
        {
            // Kernel parameters and the choice of a host or zone stay unread, so they are reported.
            if !is_listed(key, "sysctls */hostname */zone") {
                field.mark_read();
            }
        }
        // A volume matters only through a mount, which treats the files of an unknown type as missing.
        spec.ignore("volumes");
        self.object.at("spec").report_unread(notes);

        // A label or an annotation can make a service mesh inject a proxy into the pods.
        let namespaces = self.find(["Namespace", "", self.namespace().unwrap_or_default()]);
        for (key, field) in namespaces
            .chain([self.template])
            .cartesian_product(["metadata.labels", "metadata.annotations"])
            .flat_map(|(object, section)| object.at(section).fields())
        {
            if is_listed(key, "*inject *injection istio.io/rev")
                && !matches!(field.text(), Some("false" | "disabled"))
            {
                notes.unread(UnreadKind::Field, field.place(), key);
            }
        }

        for service in self.services("").map(|service| service.at("spec")) {
            for (key, field) in service.fields() {
                if is_listed(key, HARMLESS_SERVICE_FIELDS) {
                    field.mark_read();
                }
            }
            service.ignore("internalTrafficPolicy=Cluster");
            service.report_unread(notes);
        }

        for scaler in self
            .neighbours("HorizontalPodAutoscaler")
            .filter(|scaler| scaler.text_at("spec.scaleTargetRef.name") == self.name())
        {
            report_object(scaler, notes);
        }
        if self.object.at("metadata").has("ownerReferences") {
            notes.unread(
                UnreadKind::Field,
                self.object.at("metadata.ownerReferences").place(),
                "ownerReferences",
            );
        }
        notes.assume(
            "Each pod stays within its resources, and passes its liveness and \
             startup probes while its server runs.",
        );
    }
}

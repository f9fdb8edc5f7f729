//! A proxy that the inputs do not describe. Clients behind one can stay with a demoted primary.

use crate::deployment::ImportedDeployment;
use crate::files::InfoOutput;
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;

/// States that the drill has no proxy. That is an unknown if the replies suggest one.
pub fn report(deployment: &ImportedDeployment, mode: DeploymentMode, notes: &mut ImportNotes) {
    let mut infos = deployment.server_infos.iter();
    let forwarded = infos.find_map(|info| forwarded_ports(info, deployment));

    if let Some((dialled, listening)) = forwarded
        && !notes.is_ignored("proxy")
    {
        let text = format!(
            "The drill assumes that the clients use no proxy, but --cli reached the server's port \
             {listening} through port {dialled}. Pass the proxy's configuration (haproxy.cfg), or \
             --ignore proxy if that port is only forwarded."
        );
        notes.leading_unknown(text);
    } else if mode == DeploymentMode::Sentinel && !deployment.server_infos.is_empty() {
        notes
            .assume("The clients ask the Sentinels. If they go through a proxy, pass haproxy.cfg.");
    }
}

/// Returns the port of `--cli` and that of its server, unless the deployment explains the difference.
fn forwarded_ports(info: &InfoOutput, deployment: &ImportedDeployment) -> Option<(u64, u64)> {
    let dialled = info.number(InfoOutput::DIALLED_PORT)?;
    let listening = info.number("tcp_port")?;

    let is_announced = info
        .server()
        .is_some_and(|name| name.ends_with(&format!(":{dialled}")));
    let is_tls = deployment
        .servers()
        .any(|server| server.network.port(true).map(u64::from) == Some(dialled));
    (!is_announced && !is_tls).then_some((dialled, listening))
}

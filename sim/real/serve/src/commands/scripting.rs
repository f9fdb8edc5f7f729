//! `EVAL` and `SCRIPT` (eval.c, script.c). Scripts matter in a failover because the gates cannot
//! see what they do, and because the new primary does not have them.

use std::cell::Cell;

use rebound_sim::valkey::{Base, CommandKind, ErrorKind, Flags, HashSlot, NodeId};

use super::lookup::{ServerKind, lookup};
use super::lua::{self, LuaExpression};
use super::table::CommandTableEntry;
use super::{CommandCall, CommandError, HandlerResult, KeyspaceForRealClients, Node, integer};
use crate::resp::{Arg, RespFrame};

impl KeyspaceForRealClients {
    /// Returns the kind that the gates use for a request. A script's shebang line may declare flags
    /// (`evalGetCommandFlags`).
    pub(crate) fn request_kind(&self, spec: &CommandTableEntry, args: &[Arg]) -> CommandKind {
        let (CommandKind::Eval, Some(script)) = (spec.kind, args.get(1)) else {
            return spec.kind;
        };
        let known = self.scripts.get(&script.to_keyword());
        declared_kind(known.map_or(script, |(source, _)| source))
    }
}

fn declared_kind(source: &Arg) -> CommandKind {
    let source = source.for_error_message();
    match source.lines().next().filter(|line| line.starts_with("#!")) {
        Some(line) if line.contains("no-writes") => CommandKind::EvalNoWrites,
        Some(_) => CommandKind::EvalShebang,
        None => CommandKind::Eval,
    }
}

/// Returns whether a script may use keys of several slots (`scriptPrepareForRun`, 8.0.1,
/// script.c:249).
fn allows_cross_slot(source: &Arg) -> bool {
    let source = source.for_error_message();
    let shebang = source.lines().next().filter(|line| line.starts_with("#!"));
    shebang.is_none_or(|line| line.contains("allow-cross-slot-keys"))
}

/// Identifies the process that owns a script cache. Scripts are neither replicated nor saved.
fn process(node: &Node) -> (NodeId, u32) {
    (node.connection().0, node.replication().run_id)
}

fn cached_script(call: &CommandCall, node: &Node, sha: &Arg) -> Option<Arg> {
    let (source, processes) = call.store.scripts.get(&sha.to_keyword())?;
    processes.contains(&process(node)).then(|| source.clone())
}

/// `luaCreateFunction`: caches a script, and returns its SHA1 and statements.
fn compile(
    call: &mut CommandCall,
    node: &Node,
    source: &Arg,
) -> Result<(String, Vec<LuaExpression>), CommandError> {
    if source.starts_with(b"#!") && !call.server.version.redis.scripts_declare {
        return Err(ErrorKind::ScriptShebang.into());
    }
    let statements = lua::parse(source).ok_or_else(|| CommandError::Unknown {
        what: "EVAL of a script that is not trivial".to_owned(),
        text: "ERR Error compiling script (new function): Rebound runs only scripts that call \
               commands and return a value"
            .to_owned(),
    })?;
    let sha = sha1_smol::Sha1::from(&**source).digest().to_string();
    let entry = call.store.scripts.entry(sha.clone());
    let (_, processes) = entry.or_insert_with(|| (source.clone(), [].into()));
    processes.insert(process(node));
    Ok((sha, statements))
}

pub(super) fn load(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    Ok(RespFrame::text(compile(call, node, &call.args[2])?.0))
}

pub(super) fn exists(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let is_cached = |sha| RespFrame::number(cached_script(call, node, sha).is_some());
    Ok(RespFrame::array(call.args[2..].iter().map(is_cached)))
}

pub(super) fn flush(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let this_process = process(node);
    for (_, processes) in call.store.scripts.values_mut() {
        processes.remove(&this_process);
    }
    Ok(RespFrame::OK)
}

/// `EVAL`, `EVALSHA`, `EVAL_RO` and `EVALSHA_RO`
pub(super) fn eval(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let Ok(count) = usize::try_from(integer(&call.args[2])?) else {
        return Err(CommandError::err("Number of keys can't be negative"));
    };
    let Some((keys, arguments)) = call.args[3..].split_at_checked(count) else {
        return Err(CommandError::err(
            "Number of keys can't be greater than number of args",
        ));
    };

    let name = call.args[0].to_keyword();
    let base = call.server.version.base;
    let source = if name.contains("sha") {
        cached_script(call, node, &call.args[1]).ok_or_else(|| {
            let advice = if base < Base::V8_0_0Rc1 {
                " Please use EVAL."
            } else {
                ""
            };
            CommandError::Usage(format!("NOSCRIPT No matching script.{advice}"))
        })?
    } else {
        call.args[1].clone()
    };
    let (sha, statements) = compile(call, node, &source)?;

    // `scriptPrepareForRun` (8.0.1, script.c:209). Outside `EXEC`, the gate has checked this.
    if node.refuses_stale_data() {
        let error = ErrorKind::MasterDown;
        return Err(CommandError::Refused(error, error.text()[1..].to_owned()));
    }

    let script = LuaScriptContext {
        sha,
        keys,
        arguments,
        read_only: name.ends_with("_ro") || declared_kind(&source) == CommandKind::EvalNoWrites,
        allows_cross_slot: allows_cross_slot(&source),
        slot: Cell::new(keys.first().map(|key| HashSlot::of(key))),
    };
    // The last statement is the return value.
    let mut result = None;
    for statement in &statements {
        result = script.value(call, node, statement)?;
    }
    Ok(result.unwrap_or(RespFrame::Null))
}

/// The inputs of a running script.
struct LuaScriptContext<'a> {
    sha: String,
    keys: &'a [Arg],
    arguments: &'a [Arg],
    read_only: bool,
    allows_cross_slot: bool,
    /// The slot of the last key that it has used, or else of its declared keys.
    slot: Cell<Option<HashSlot>>,
}

impl LuaScriptContext<'_> {
    /// Evaluates an expression to a reply (`luaReplyToServerReply`). `nil` gives `None`, which ends
    /// a table.
    fn value(
        &self,
        call: &mut CommandCall,
        node: &mut Node,
        expression: &LuaExpression,
    ) -> Result<Option<RespFrame>, CommandError> {
        // Lua counts from one.
        let nth =
            |args: &[Arg], n: usize| args.get(n.wrapping_sub(1)).cloned().map(RespFrame::Bulk);
        let mut values = |items: &[LuaExpression]| -> Result<Vec<_>, CommandError> {
            items
                .iter()
                .map(|item| self.value(call, node, item))
                .collect()
        };

        Ok(match expression {
            LuaExpression::Nil => None,
            LuaExpression::Boolean(false) => Some(RespFrame::Null),
            LuaExpression::Boolean(true) => Some(RespFrame::Integer(1)),
            LuaExpression::Integer(number) => Some(RespFrame::Integer(*number)),
            LuaExpression::String(text) => Some(RespFrame::Bulk(text.clone())),
            LuaExpression::Key(n) => nth(self.keys, *n),
            LuaExpression::Argument(n) => nth(self.arguments, *n),
            LuaExpression::Table(items) => Some(RespFrame::array(
                values(items)?.into_iter().map_while(|item| item),
            )),
            LuaExpression::Call {
                args,
                protected,
                line,
            } => {
                let args = values(args)?;
                Some(match self.call(call, node, args) {
                    // A command cannot block in a script, so it returns null instead.
                    Ok(RespFrame::NullArray) | Err(CommandError::Deferred(_)) => RespFrame::Null,
                    Ok(reply) => reply,
                    Err(CommandError::Usage(text) | CommandError::Refused(_, text))
                        if *protected =>
                    {
                        RespFrame::Error(text)
                    }
                    Err(failure) => {
                        return Err(self.with_position(failure, *line, call.server.version.base));
                    }
                })
            }
        })
    }

    /// Appends the position to an error that ends the script. 9.1 omits the SHA1. Nothing is
    /// appended for 6.2, whose errors begin with the position.
    fn with_position(&self, mut failure: CommandError, line: usize, base: Base) -> CommandError {
        if let CommandError::Usage(text)
        | CommandError::Refused(_, text)
        | CommandError::Unknown { text, .. } = &mut failure
        {
            if base >= Base::V9_1 {
                *text += &format!(" script: on @user_script:{line}.");
            } else if base >= Base::V7_0 {
                *text += &format!(" script: {}, on @user_script:{line}.", self.sha);
            }
        }
        failure
    }

    /// `scriptCall`
    fn call(
        &self,
        call: &mut CommandCall,
        node: &mut Node,
        values: Vec<Option<RespFrame>>,
    ) -> HandlerResult {
        let args = values.into_iter().map(|value| match value {
            Some(RespFrame::Bulk(arg)) => Ok(arg),
            Some(RespFrame::Integer(number)) => Ok(Arg::new(number.to_string())),
            Some(_) | None => Err(CommandError::err(
                "Command arguments must be strings or integers",
            )),
        });
        let args = &args.collect::<Result<Vec<Arg>, CommandError>>()?;
        let Some(name) = args.first() else {
            return Err(CommandError::err(
                "Please specify at least one argument for this call",
            ));
        };
        let spec = lookup(args, ServerKind::Node).filter(|spec| is_allowed(spec.kind));
        let spec = spec.ok_or_else(|| CommandError::Unknown {
            what: format!("{} in a script", name.to_string().to_ascii_uppercase()),
            text: "ERR Unknown command called from script".to_owned(),
        })?;
        if !spec.accepts_arity(args) {
            return Err(CommandError::err(
                "Wrong number of args calling command from script",
            ));
        }
        let flags = spec.kind.flags();
        if self.read_only && flags.any(Flags::WRITE.with(Flags::MAY_REPLICATE)) {
            return Err(CommandError::err(
                "Write commands are not allowed from read-only scripts.",
            ));
        }

        // 9.1 checks the keys before the node's role, and earlier versions after it.
        let checks_keys_first = call.server.version.cluster.script_slots_first;
        if checks_keys_first {
            self.verify_cluster_state(call, node, spec, args)?;
        }
        if flags.any(Flags::WRITE) {
            verify_write(node)?;
        }
        if !checks_keys_first {
            self.verify_cluster_state(call, node, spec, args)?;
        }

        let next_write = call.store.next_write();
        let mut inner = CommandCall {
            args,
            client: call.client,
            store: call.store,
            ..*call
        };
        let result = inner.on_node(spec, node);

        // The observer uses a script's writes to judge what a resend of it has changed.
        if call.store.next_write() != next_write {
            call.store.script_writes.push(args.clone());
        }
        result
    }

    /// `scriptVerifyClusterState` (8.0.1, script.c:421): in a cluster, the node must serve the keys of
    /// each call, whether the script has declared them or not.
    fn verify_cluster_state(
        &self,
        call: &mut CommandCall,
        node: &mut Node,
        spec: &CommandTableEntry,
        args: &[Arg],
    ) -> Result<(), CommandError> {
        let Some(slot) = spec.keys.of(args).next().map(|key| HashSlot::of(key)) else {
            return Ok(());
        };
        if node.server().cluster_health().is_none() {
            return Ok(());
        }

        let keys = spec.keys.of(args).map(|key| call.key(key));
        let keys = keys.collect::<Result<Vec<u32>, CommandError>>()?;
        let changes_slot = self.slot.replace(Some(slot)).is_some_and(|own| own != slot);
        let base = call.server.version.base;
        let mut routing = node.route_script_call(spec.kind, &keys, changes_slot);

        // In a script, Redis looks at the first slot's owner before it compares the slots (measured
        // with 8.8.0).
        if routing == Err(ErrorKind::CrossSlot) && base < Base::V8_0_0Rc1 {
            let of_first = node.route_script_call(spec.kind, &keys[..1], false);
            if of_first == Err(ErrorKind::ClusterDownUnbound) {
                routing = of_first;
            }
        }
        if let Err(error) = routing {
            let text = routing_error(error, spec.name, base);
            return Err(CommandError::Refused(
                ErrorKind::ScriptNonLocal,
                format!("ERR {text}"),
            ));
        }

        if changes_slot && !self.allows_cross_slot {
            return Err(CommandError::err(
                "Script attempted to access keys that do not hash to the same slot",
            ));
        }
        Ok(())
    }
}

/// `scriptVerifyWriteCommandAllow`
fn verify_write(node: &Node) -> Result<(), CommandError> {
    node.may_write_in_script().map_err(|error| {
        // The model's error text ends with a position in the model's own script.
        let text = error.text()[1..].split(" script: ").next();
        CommandError::Refused(error, text.unwrap_or_default().to_owned())
    })
}

/// Words the refusal of a script's `command`, for which a client would have got `error`. Later versions
/// tell more cases apart than 7.2.7, and 9.1.0 has the texts of its module API.
fn routing_error(error: ErrorKind, command: &str, base: Base) -> String {
    if base >= Base::V9_1 {
        return if error == ErrorKind::ClusterDownReadOnly {
            format!(
                "Can not execute a write command '{command}' while the cluster is down and readonly"
            )
        } else if error == ErrorKind::ClusterDown {
            format!("Can not execute a command '{command}' while the cluster is down")
        } else {
            "Attempted to access a non local key in a cluster node".to_owned()
        };
    }

    let is_detailed = base >= Base::Redis7_4;
    let script = if base >= Base::V7_0 {
        "Script"
    } else {
        "Lua script"
    };
    if error == ErrorKind::ClusterDownReadOnly {
        format!(
            "{script} attempted to execute a write command while the cluster is down and readonly"
        )
    } else if error == ErrorKind::ClusterDown {
        format!("{script} attempted to execute a command while the cluster is down")
    } else if is_detailed && error == ErrorKind::CrossSlot {
        format!(
            "Command '{command}' in script attempted to access keys that don't hash to the same slot"
        )
    } else if is_detailed && error == ErrorKind::TryAgain {
        format!(
            "Unable to execute command '{command}' in script because undeclared keys were accessed \
             during rehashing of the slot"
        )
    } else if is_detailed && error == ErrorKind::ClusterDownUnbound {
        "Script attempted to access a slot not served".to_owned()
    } else {
        format!("{script} attempted to access a non local key in a cluster node")
    }
}

/// Returns true if a script may call the command: data commands and a few others, but no scripts.
fn is_allowed(kind: CommandKind) -> bool {
    use CommandKind::{Echo, EvalRo, Ping, Publish, Time};
    let on_data = kind.flags().any(Flags::READ.with(Flags::WRITE)) && kind != EvalRo;
    on_data || matches!(kind, Echo | Ping | Publish | Time)
}

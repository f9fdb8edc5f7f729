//! `EVAL` and `SCRIPT` (eval.c, script.c). Scripts matter in a failover because the gates cannot see
//! what they do, and because the new primary does not have them.

use rebound_sim::valkey::{Base, CommandKind, ErrorKind, Flags, NodeId};

use super::lookup::{Side, lookup};
use super::lua::{self, Expression};
use super::table::Spec;
use super::{Answer, Call, Halt, Node, Store, integer};
use crate::resp::{Frame, Word};

impl Store {
    /// What the gates take a request for: a script's first line may declare what it does
    /// (`evalGetCommandFlags`).
    pub(crate) fn kind(&self, spec: &Spec, words: &[Word]) -> CommandKind {
        let (CommandKind::Eval, Some(script)) = (spec.kind, words.get(1)) else {
            return spec.kind;
        };
        let known = self.scripts.get(&script.keyword());
        declared(known.map_or(script, |(source, _)| source))
    }
}

fn declared(source: &Word) -> CommandKind {
    match source
        .quoted()
        .lines()
        .next()
        .filter(|line| line.starts_with("#!"))
    {
        Some(line) if line.contains("no-writes") => CommandKind::EvalNoWrites,
        Some(_) => CommandKind::EvalShebang,
        None => CommandKind::Eval,
    }
}

/// Scripts are neither replicated nor saved.
fn process(node: &Node) -> (NodeId, u32) {
    (node.connection().0, node.replication().run_id)
}

fn cached(call: &Call, node: &Node, sha: &Word) -> Option<Word> {
    let (source, processes) = call.store.scripts.get(&sha.keyword())?;
    processes.contains(&process(node)).then(|| source.clone())
}

/// `luaCreateFunction`: a script's SHA1 and its statements.
fn compile(call: &mut Call, node: &Node, source: &Word) -> Result<(String, Vec<Expression>), Halt> {
    if source.starts_with(b"#!") && !call.server.behaviour.redis.scripts_declare {
        return Err(ErrorKind::ScriptShebang.into());
    }
    let statements = lua::parse(source).ok_or_else(|| Halt::Unknown {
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

pub(super) fn load(call: &mut Call, node: &mut Node) -> Answer {
    Ok(Frame::text(compile(call, node, &call.words[2])?.0))
}

pub(super) fn exists(call: &mut Call, node: &mut Node) -> Answer {
    let there = |sha| Frame::number(cached(call, node, sha).is_some());
    Ok(Frame::array(call.words[2..].iter().map(there)))
}

pub(super) fn flush(call: &mut Call, node: &mut Node) -> Answer {
    let own = process(node);
    for (_, processes) in call.store.scripts.values_mut() {
        processes.remove(&own);
    }
    Ok(Frame::OK)
}

/// `EVAL`, `EVALSHA`, `EVAL_RO` and `EVALSHA_RO`
pub(super) fn eval(call: &mut Call, node: &mut Node) -> Answer {
    let Ok(count) = usize::try_from(integer(&call.words[2])?) else {
        return Err(Halt::err("Number of keys can't be negative"));
    };
    let Some((keys, arguments)) = call.words[3..].split_at_checked(count) else {
        return Err(Halt::err(
            "Number of keys can't be greater than number of args",
        ));
    };
    let (name, base) = (call.words[0].keyword(), call.server.behaviour.base);
    let source = if name.contains("sha") {
        cached(call, node, &call.words[1]).ok_or_else(|| {
            let advice = if base < Base::V8_0_0Rc1 {
                " Please use EVAL."
            } else {
                ""
            };
            Halt::Mistake(format!("NOSCRIPT No matching script.{advice}"))
        })?
    } else {
        call.words[1].clone()
    };
    let (sha, statements) = compile(call, node, &source)?;
    let script = Script {
        sha,
        keys,
        arguments,
        read_only: name.ends_with("_ro") || declared(&source) == CommandKind::EvalNoWrites,
    };
    let mut result = None;
    for statement in &statements {
        result = script.value(call, node, statement)?;
    }
    Ok(result.unwrap_or(Frame::Null))
}

/// A script that runs.
struct Script<'a> {
    sha: String,
    keys: &'a [Word],
    arguments: &'a [Word],
    read_only: bool,
}

impl Script<'_> {
    /// An expression as a reply (`luaReplyToServerReply`); none for `nil`, which ends a table.
    fn value(
        &self,
        call: &mut Call,
        node: &mut Node,
        of: &Expression,
    ) -> Result<Option<Frame>, Halt> {
        let nth = |words: &[Word], n: usize| words.get(n.wrapping_sub(1)).cloned().map(Frame::Bulk);
        let mut values = |items: &[Expression]| -> Result<Vec<_>, Halt> {
            items
                .iter()
                .map(|item| self.value(call, node, item))
                .collect()
        };
        Ok(match of {
            Expression::Nil => None,
            Expression::Boolean(false) => Some(Frame::Null),
            Expression::Boolean(true) => Some(Frame::Integer(1)),
            Expression::Integer(number) => Some(Frame::Integer(*number)),
            Expression::String(text) => Some(Frame::Bulk(text.clone())),
            Expression::Key(n) => nth(self.keys, *n),
            Expression::Argument(n) => nth(self.arguments, *n),
            Expression::Table(items) => Some(Frame::array(
                values(items)?.into_iter().map_while(|item| item),
            )),
            Expression::Call {
                words,
                protected,
                line,
            } => {
                let words = values(words)?;
                Some(match self.call(call, node, words) {
                    Ok(Frame::NullArray) | Err(Halt::Deferred(_)) => Frame::Null,
                    Ok(reply) => reply,
                    Err(Halt::Mistake(text) | Halt::Refused(_, text)) if *protected => {
                        Frame::Error(text)
                    }
                    Err(halt) => return Err(self.raised(halt, *line, call.server.behaviour.base)),
                })
            }
        })
    }

    /// An error that ends the script says where. 9.1 does not name the script; the errors of 6.2
    /// have the place in front.
    fn raised(&self, mut halt: Halt, line: usize, base: Base) -> Halt {
        if let Halt::Mistake(text) | Halt::Refused(_, text) | Halt::Unknown { text, .. } = &mut halt
        {
            if base >= Base::V9_1 {
                *text += &format!(" script: on @user_script:{line}.");
            } else if base >= Base::V7_2_7 {
                *text += &format!(" script: {}, on @user_script:{line}.", self.sha);
            }
        }
        halt
    }

    /// `scriptCall`
    fn call(&self, call: &mut Call, node: &mut Node, values: Vec<Option<Frame>>) -> Answer {
        let words = values.into_iter().map(|value| match value {
            Some(Frame::Bulk(word)) => Ok(word),
            Some(Frame::Integer(number)) => Ok(Word::new(number.to_string())),
            Some(_) | None => Err(Halt::err("Command arguments must be strings or integers")),
        });
        let words = &words.collect::<Result<Vec<Word>, Halt>>()?;
        let Some(name) = words.first() else {
            return Err(Halt::err(
                "Please specify at least one argument for this call",
            ));
        };
        let spec = lookup(words, Side::Node).filter(|spec| is_allowed(spec.kind));
        let spec = spec.ok_or_else(|| Halt::Unknown {
            what: format!("{} in a script", name.to_string().to_ascii_uppercase()),
            text: "ERR Unknown command called from script".to_owned(),
        })?;
        if !spec.takes(words) {
            return Err(Halt::err(
                "Wrong number of args calling command from script",
            ));
        }
        let flags = spec.kind.flags();
        if self.read_only && flags.any(Flags::WRITE.with(Flags::MAY_REPLICATE)) {
            return Err(Halt::err(
                "Write commands are not allowed from read-only scripts.",
            ));
        }
        if flags.any(Flags::WRITE)
            && let Err(error) = node.may_write_in_script()
        {
            // The model's text ends with the place in its own script.
            let text = error.text()[1..].split(" script: ").next();
            return Err(Halt::Refused(error, text.unwrap_or_default().to_owned()));
        }
        let mut inner = Call {
            words,
            client: call.client,
            store: call.store,
            ..*call
        };
        inner.on_node(spec, node)
    }
}

/// Whether a script may call it: commands about data, but no scripts.
fn is_allowed(kind: CommandKind) -> bool {
    use CommandKind::{Echo, EvalRo, Ping, Publish, Time};
    let on_data = kind.flags().any(Flags::READ.with(Flags::WRITE)) && kind != EvalRo;
    on_data || matches!(kind, Echo | Ping | Publish | Time)
}

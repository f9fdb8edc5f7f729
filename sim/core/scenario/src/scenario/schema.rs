//! Generates the JSON Schema of scenario files, including the accepted alternative spellings.

use serde_json::{Value, json};

use super::format::ScenarioFile;
use super::identity::NO_VOLUME;
use super::normalize::{PASSWORD_SETTINGS, SENTINEL_SETTINGS};
use rebound_server::valkey::Parameter;

/// Returns the JSON Schema of scenario files, for editors.
pub fn schema() -> Value {
    let mut schema = schemars::schema_for!(ScenarioFile).to_value();
    let generates_nodes =
        json!({"properties": {"cluster": {"required": ["shards"]}}, "required": ["cluster"]});
    schema["required"] = json!(["name"]);
    schema["if"] = generates_nodes;
    schema["else"] = json!({"required": ["nodes"]});
    let types = &mut schema["$defs"];
    let product = "([a-z0-9./-]+/)?([Vv]alkey|[Rr]edis)";
    let number = r"(v?[0-9]+(\.[0-9]+){0,2}|latest)";
    let pattern = format!(r"^({product}[ :_-]?)?{number}(-[a-z0-9.-]+)?(\+[a-z+-]+)?$");
    let version = json!({"type": ["string", "number"], "pattern": pattern});
    add_alternative(&mut types["Behaviour"], version);
    for section in ["SentinelSection", "SentinelInstanceSection"] {
        for (setting, field, _) in SENTINEL_SETTINGS {
            add_alias(&mut types[section], field, setting);
            add_alternative(&mut types[section]["properties"][setting], digits_schema());
        }
    }
    let description = "No file at all: the node also loses its ID and its rewritten configuration.";
    add_alternative(
        &mut types["Persistence"],
        json!({"const": NO_VOLUME, "description": description}),
    );
    widen_config(&mut types["Config"]);
    schema
}

fn digits_schema() -> Value {
    json!({"type": ["string", "integer"], "pattern": "^[0-9]+$", "minimum": 0})
}

/// Makes the schema of `config` accept the values of valkey.conf, and the old names of settings.
fn widen_config(config: &mut Value) {
    let keys = config["properties"].as_object().into_iter().flatten();
    for key in keys.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
        let property = &mut config["properties"][&key];
        let is_parameter = Parameter::ALL
            .iter()
            .any(|parameter| parameter.name() == key);
        if PASSWORD_SETTINGS.contains(&&*key) {
            add_alternative(property, json!({"type": "string"}));
        } else if property["type"] == "boolean" || property["type"][0] == "boolean" {
            add_alternative(property, json!({"enum": ["yes", "no"]}));
        } else if property["type"] == "integer" {
            let size = "^[0-9]+ ?[kKmMgG]?[bB]?$";
            add_alternative(property, json!({"type": "string", "pattern": size}));
        } else if is_parameter {
            add_alternative(property, digits_schema());
        }

        let old = match key.as_str() {
            "primaryauth" => "masterauth".to_owned(),
            key if key.contains("replicat") || key.contains("migration") => continue,
            key => key.replace("replica", "slave"),
        };
        add_alias(config, &key, &old);
    }
}

fn add_alias(object: &mut Value, field: &str, alias: &str) {
    object["properties"][alias] = object["properties"][field].clone();
}

/// Makes `schema` accept `alternative` too.
fn add_alternative(schema: &mut Value, alternative: Value) {
    if let Some(Value::Array(alternatives)) = schema.get_mut("anyOf") {
        return alternatives.push(alternative);
    }
    let mut narrow = schema.take();
    for annotation in ["description", "default"] {
        if let Some(value) = narrow
            .as_object_mut()
            .and_then(|fields| fields.remove(annotation))
        {
            schema[annotation] = value;
        }
    }
    schema["anyOf"] = json!([narrow, alternative]);
}

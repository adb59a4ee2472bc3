//! The keywords of each draft: the form that a keyword's value must have, and the values that the keyword restricts.
//!
//! An unknown keyword may have any value. So may an annotation such as `title` or `examples`, which changes no verdict.
//! Source: the meta-schemas at json-schema.org. Like Confluent, this module allows
//! repeated entries in `required`, `enum` and `type`, and boolean schemas in draft 4.

use crate::json::Json;

/// A version of JSON Schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Draft {
    /// Draft 4.
    Four,
    /// Draft 6.
    Six,
    /// Draft 7, the default.
    Seven,
    /// Draft 2019-09.
    Of2019,
    /// Draft 2020-12.
    Of2020,
}

impl Draft {
    /// The draft whose meta-schema has this URI.
    pub fn at(uri: &str) -> Option<Draft> {
        let address = uri.strip_prefix("http://").or_else(|| uri.strip_prefix("https://"))?;
        match address.strip_suffix('#').unwrap_or(address).strip_prefix("json-schema.org/")? {
            "draft-04/schema" => Some(Draft::Four),
            "draft-06/schema" => Some(Draft::Six),
            "draft-07/schema" => Some(Draft::Seven),
            "draft/2019-09/schema" => Some(Draft::Of2019),
            "draft/2020-12/schema" => Some(Draft::Of2020),
            _ => None,
        }
    }
}

/// The form of a keyword's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Any JSON.
    Anything,
    /// `true` or `false`.
    Flag,
    /// A string.
    Text,
    /// A regular expression.
    Pattern,
    /// A number.
    Number,
    /// A number above zero.
    Positive,
    /// A whole number that is not negative.
    Count,
    /// An array.
    List,
    /// An array of strings.
    Names,
    /// An object of arrays of strings.
    NamesByName,
    /// A type's name, or an array of such names.
    Types,
    /// A schema.
    Schema,
    /// An array of one or more schemas.
    Schemas,
    /// A schema, or an array of schemas.
    SchemaOrSchemas,
    /// An object of schemas.
    SchemaByName,
    /// An object of schemas whose names are regular expressions.
    SchemaByPattern,
    /// An object of schemas and arrays of strings.
    Dependencies,
}

/// The values that a keyword restricts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// No values, as far as the comparison knows.
    Note,
    /// The keyword refers to another schema.
    Reference,
    /// Values of every type.
    General,
    /// Values of the type with this name.
    Of(&'static str),
}

const TYPES: [&str; 7] = ["null", "boolean", "integer", "number", "string", "array", "object"];

/// The form and the role of a keyword, if the draft knows it.
pub fn known(keyword: &str, draft: Draft) -> Option<(Form, Role)> {
    let (six, seven, modern) = (draft >= Draft::Six, draft >= Draft::Seven, draft >= Draft::Of2019);
    let [string, number, array, object] = ["string", "number", "array", "object"].map(Role::Of);
    Some(match keyword {
        "$schema" | "$anchor" => (Form::Text, Role::Note),
        "id" if !six => (Form::Text, Role::Note),
        "$id" if six => (Form::Text, Role::Note),
        "$dynamicAnchor" if draft == Draft::Of2020 => (Form::Text, Role::Note),
        "$recursiveAnchor" if draft == Draft::Of2019 => (Form::Flag, Role::Note),
        "definitions" | "$defs" => (Form::SchemaByName, Role::Note),
        "contentSchema" if modern => (Form::Schema, Role::Note),
        "unevaluatedItems" if modern => (Form::Schema, array),
        "unevaluatedProperties" if modern => (Form::Schema, object),
        "$ref" => (Form::Text, Role::Reference),
        "$recursiveRef" if draft == Draft::Of2019 => (Form::Text, Role::Reference),
        "$dynamicRef" if draft == Draft::Of2020 => (Form::Text, Role::Reference),
        "type" => (Form::Types, Role::General),
        "enum" => (Form::List, Role::General),
        "const" if six => (Form::Anything, Role::General),
        "allOf" | "anyOf" | "oneOf" => (Form::Schemas, Role::General),
        "not" => (Form::Schema, Role::General),
        "if" | "then" | "else" if seven => (Form::Schema, Role::General),
        "minLength" | "maxLength" => (Form::Count, string),
        "pattern" => (Form::Pattern, string),
        "format" => (Form::Text, string),
        "minimum" | "maximum" => (Form::Number, number),
        "exclusiveMinimum" | "exclusiveMaximum" => (if six { Form::Number } else { Form::Flag }, number),
        "multipleOf" => (Form::Positive, number),
        "items" if draft == Draft::Of2020 => (Form::Schema, array),
        "items" => (Form::SchemaOrSchemas, array),
        "prefixItems" if draft == Draft::Of2020 => (Form::Schemas, array),
        "additionalItems" if draft < Draft::Of2020 => (Form::Schema, array),
        "contains" if six => (Form::Schema, array),
        "minItems" | "maxItems" => (Form::Count, array),
        "minContains" | "maxContains" if modern => (Form::Count, array),
        "uniqueItems" => (Form::Flag, array),
        "properties" => (Form::SchemaByName, object),
        "patternProperties" => (Form::SchemaByPattern, object),
        "additionalProperties" => (Form::Schema, object),
        "propertyNames" if six => (Form::Schema, object),
        "required" => (Form::Names, object),
        "minProperties" | "maxProperties" => (Form::Count, object),
        "dependencies" => (Form::Dependencies, object),
        "dependentRequired" if modern => (Form::NamesByName, object),
        "dependentSchemas" if modern => (Form::SchemaByName, object),
        _ => return None,
    })
}

impl Form {
    /// Checks a value, but not the schemas and patterns in it.
    ///
    /// # Errors
    /// The form that the value must have, in words.
    pub fn check(self, value: &Json) -> Result<(), &'static str> {
        let number = if let Json::Number(number) = value { number.as_f64() } else { None };
        let is_names = |value: &Json| value.as_array().is_some_and(|items| items.iter().all(|item| item.as_str().is_some()));
        let is_type = |value: &Json| value.as_str().is_some_and(|name| TYPES.contains(&name));
        let filled = value.as_array().filter(|items| !items.is_empty());
        let all_members = |test: &dyn Fn(&Json) -> bool| value.as_object().is_some_and(|all| all.iter().all(|one| test(&one.1)));
        let (is_valid, wanted) = match self {
            Form::Anything | Form::Schema | Form::SchemaOrSchemas => return Ok(()),
            Form::Flag => (matches!(value, Json::Bool(_)), "true or false"),
            Form::Text | Form::Pattern => (value.as_str().is_some(), "a string"),
            Form::Number => (number.is_some(), "a number"),
            Form::Positive => (number.is_some_and(|number| number > 0.0), "a number above 0"),
            Form::Count => (number.is_some_and(|number| number >= 0.0 && number.fract() == 0.0), "a whole number, 0 or more"),
            Form::List => (value.as_array().is_some(), "an array"),
            Form::Names => (is_names(value), "an array of property names"),
            Form::NamesByName => (all_members(&is_names), "an object whose values are arrays of property names"),
            Form::Types => (
                is_type(value) || filled.is_some_and(|items| items.iter().all(is_type)),
                r#""null", "boolean", "integer", "number", "string", "array", "object" or an array of these"#,
            ),
            Form::Schemas => (filled.is_some(), "an array of one or more schemas"),
            Form::SchemaByName | Form::SchemaByPattern => (value.as_object().is_some(), "an object whose values are schemas"),
            Form::Dependencies => (
                all_members(&|member| member.as_array().is_none() || is_names(member)),
                "an object whose values are schemas or arrays of property names",
            ),
        };
        if is_valid { Ok(()) } else { Err(wanted) }
    }
}

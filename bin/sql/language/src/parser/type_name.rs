//! Reads types, and the definitions of columns.

use super::{Parser, check_unique};
use crate::ast::{ColumnDefinition, Constraint, TypeName};
use crate::{Error, SqlType};

impl Parser<'_> {
    pub(super) fn column(&mut self) -> Result<ColumnDefinition, Error> {
        let (name, type_name) = (self.name()?, self.type_name()?);
        let constraint = if self.eat("HEADER") {
            self.expect("(")?;
            let key = self.string()?;
            self.expect(")")?;
            Some(Constraint::Header(key))
        } else {
            let plain = [("KEY", Constraint::Key), ("PRIMARY KEY", Constraint::PrimaryKey), ("HEADERS", Constraint::Headers)];
            plain.into_iter().find(|(words, _)| self.eat(words)).map(|(_, constraint)| constraint)
        };
        Ok(ColumnDefinition { name, type_name, constraint })
    }

    pub(super) fn type_name(&mut self) -> Result<TypeName, Error> {
        let type_name = self.nested(Self::base_type)?;
        Ok(if self.skip("ARRAY") { TypeName::Array(type_name.into()) } else { type_name })
    }

    fn base_type(&mut self) -> Result<TypeName, Error> {
        if !self.sees_name() {
            return Err(self.missing("a type such as INT or STRING"));
        }
        let name = self.name()?;
        match name.as_str() {
            "ARRAY" => {
                let element = self.type_after("<")?;
                self.expect(">").map(|()| TypeName::Array(element))
            }
            "MAP" => {
                let (key, value) = (self.type_after("<")?, self.type_after(",")?);
                self.expect(">").map(|()| TypeName::Map(key, value))
            }
            "STRUCT" if self.skip("<>") => Ok(TypeName::Struct(Vec::new())),
            "STRUCT" => {
                self.expect("<")?;
                let fields = self.list_until(">", |parser| Ok((parser.name()?, parser.type_name()?)))?;
                check_unique("field", fields.iter().map(|(name, _)| name))?;
                Ok(TypeName::Struct(fields))
            }
            "DECIMAL" => match self.list_in_brackets(Self::whole_number).as_deref() {
                Ok(&[precision, scale]) => {
                    SqlType::decimal(precision, scale).map(TypeName::Simple).map_err(|error| error.or_at(name.position))
                }
                _ => Err(name.error("DECIMAL needs a precision and a scale.").with_hint("Write, for example, DECIMAL(10, 2).")),
            },
            // ksqlDB ignores a length, and its DESCRIBE prints VARCHAR(STRING).
            "VARCHAR" if self.skip("(") => {
                if !self.skip("STRING") {
                    self.whole_number::<u32>()?;
                }
                self.expect(")").map(|()| TypeName::Simple(SqlType::String))
            }
            _ => Ok(SqlType::simple(&name).map_or(TypeName::Custom(name), TypeName::Simple)),
        }
    }

    fn type_after(&mut self, sign: &'static str) -> Result<Box<TypeName>, Error> {
        self.expect(sign)?;
        self.type_name().map(Box::new)
    }
}

//! Value types in JSON messages. Each accepts several JSON representations, and is written in a single canonical one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};

use serde_json::value::RawValue;

use super::Text;
use crate::json_weight;

/// Maximum number of elements in a list. The longest lists in practice are the config keys in a listen request: 3,000
/// from the Java SDK, and all listened keys from other SDKs. Longer lists are rejected, so that 10 MB of `{},{},`
/// cannot expand to gigabytes of structs.
pub const LIST_ITEMS_MAX: usize = 100_000;

/// Maximum number of entries in a map (metadata, labels, headers in a body), which bounds the memory used for
/// parsing.
pub const MAP_ENTRIES_MAX: usize = 10_000;

/// A value that can be read from JSON.
pub(super) trait Field<'de> {
    /// Replaces `self` by the value in the JSON; `null` leaves it unchanged.
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error>;
}

/// A value that can be written to JSON.
pub(super) trait WritableField {
    /// True if the field must be omitted, because it would otherwise be `null`.
    fn is_omitted(&self) -> bool {
        false
    }

    /// Estimated size of the JSON in bytes.
    fn json_size(&self) -> usize;
}

/// Reads a [`Field`] into an existing value.
pub(super) struct InPlaceSeed<'x, T>(pub(super) &'x mut T);

impl<'de, T: Field<'de>> DeserializeSeed<'de> for InPlaceSeed<'_, T> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        self.0.read(json)
    }
}

/// Name of a field, borrowed unless it contains escapes.
pub(super) struct FieldName<'de>(pub(super) Cow<'de, str>);

impl<'de> de::Deserialize<'de> for FieldName<'de> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        struct Name;
        impl<'de> Visitor<'de> for Name {
            type Value = FieldName<'de>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a field name")
            }
            fn visit_borrowed_str<E>(self, name: &'de str) -> Result<Self::Value, E> {
                Ok(FieldName(Cow::Borrowed(name)))
            }
            fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
                Ok(FieldName(Cow::Owned(name.to_owned())))
            }
        }
        json.deserialize_str(Name)
    }
}

/// Reads a string, and also accepts numbers and booleans.
struct LenientStringVisitor<'x, 'a>(&'x mut Text<'a>);

impl<'de: 'a, 'a> Visitor<'de> for LenientStringVisitor<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("text")
    }
    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<(), E> {
        *self.0 = Cow::Borrowed(text);
        Ok(())
    }
    fn visit_str<E>(self, text: &str) -> Result<(), E> {
        *self.0 = Cow::Owned(text.to_owned());
        Ok(())
    }
    fn visit_bool<E>(self, value: bool) -> Result<(), E> {
        *self.0 = Cow::Borrowed(if value { "true" } else { "false" });
        Ok(())
    }
    fn visit_i64<E>(self, value: i64) -> Result<(), E> {
        *self.0 = Cow::Owned(value.to_string());
        Ok(())
    }
    fn visit_u64<E>(self, value: u64) -> Result<(), E> {
        *self.0 = Cow::Owned(value.to_string());
        Ok(())
    }
    fn visit_f64<E>(self, value: f64) -> Result<(), E> {
        *self.0 = Cow::Owned(value.to_string());
        Ok(())
    }
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

impl<'de: 'a, 'a> Field<'de> for Text<'a> {
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(LenientStringVisitor(self))
    }
}

impl WritableField for Text<'_> {
    fn json_size(&self) -> usize {
        // Adds 2 bytes for the enclosing quotes, and one eighth of the length for escapes, which is enough
        // for typical text.
        2 + self.len() + self.len() / 8
    }
}

impl<'de, T: Field<'de> + Default> Field<'de> for Option<T> {
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
        struct OptionVisitor<'x, T>(&'x mut Option<T>);
        impl<'de, T: Field<'de> + Default> Visitor<'de> for OptionVisitor<'_, T> {
            type Value = ();
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a value or null")
            }
            fn visit_none<E>(self) -> Result<(), E> {
                Ok(())
            }
            fn visit_unit<E>(self) -> Result<(), E> {
                Ok(())
            }
            fn visit_some<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
                self.0.insert(T::default()).read(json)
            }
        }
        json.deserialize_option(OptionVisitor(self))
    }
}

impl<T: WritableField> WritableField for Option<T> {
    fn is_omitted(&self) -> bool {
        self.is_none()
    }
    fn json_size(&self) -> usize {
        self.as_ref().map_or(0, WritableField::json_size)
    }
}

/// Raw JSON that is passed through unchanged; `None` if absent. Handlers parse it, so its weight is limited.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(transparent)]
pub struct Json<'a>(pub Option<Cow<'a, RawValue>>);

impl PartialEq for Json<'_> {
    fn eq(&self, other: &Json<'_>) -> bool {
        let text = |json: &Option<Cow<'_, RawValue>>| json.as_ref().map(|value| value.get().to_owned());
        text(&self.0) == text(&other.0)
    }
}

impl<'de: 'a, 'a> Field<'de> for Json<'a> {
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
        let value = <&'de RawValue>::deserialize(json)?;
        json_weight::check(json_weight::weigh(value.get().as_bytes())).map_err(de::Error::custom)?;
        if value.get() != "null" {
            self.0 = Some(Cow::Borrowed(value));
        }
        Ok(())
    }
}

impl WritableField for Json<'_> {
    fn is_omitted(&self) -> bool {
        self.0.is_none()
    }
    fn json_size(&self) -> usize {
        self.0.as_ref().map_or(0, |value| value.get().len())
    }
}

/// Reads an integer, and also accepts strings and numbers with a decimal point.
struct LenientIntVisitor<'x, T>(&'x mut T);

impl<T: TryFrom<i64>> Visitor<'_> for LenientIntVisitor<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an integer in range")
    }
    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        *self.0 =
            T::try_from(value).map_err(|_| E::invalid_value(de::Unexpected::Signed(value), &"in range"))?;
        Ok(())
    }
    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        let signed = i64::try_from(value)
            .map_err(|_| E::invalid_value(de::Unexpected::Unsigned(value), &"in range"))?;
        self.visit_i64(signed)
    }
    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        // From 2^53 upward, a float no longer represents every integer exactly.
        if value.abs() > 9_007_199_254_740_992.0 || value.is_nan() {
            return Err(E::invalid_value(de::Unexpected::Float(value), &"in range"));
        }
        #[expect(
            clippy::cast_possible_truncation,
            reason = "the range is checked above; Java also truncates the fraction"
        )]
        self.visit_i64(value as i64)
    }
    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        match text.trim() {
            "" => Ok(()),
            digits => match digits.parse() {
                Ok(value) => self.visit_i64(value),
                Err(_) => Err(E::invalid_value(de::Unexpected::Str(text), &self)),
            },
        }
    }
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

/// Reads a number, and also accepts strings. The result is never infinite or NaN, since JSON cannot represent these.
struct LenientFloatVisitor<'x>(&'x mut f64);

impl Visitor<'_> for LenientFloatVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number")
    }
    #[expect(clippy::cast_precision_loss, reason = "weights and rates fit in f64 exactly")]
    fn visit_i64<E>(self, value: i64) -> Result<(), E> {
        *self.0 = value as f64;
        Ok(())
    }
    #[expect(clippy::cast_precision_loss, reason = "weights and rates fit in f64 exactly")]
    fn visit_u64<E>(self, value: u64) -> Result<(), E> {
        *self.0 = value as f64;
        Ok(())
    }
    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        if !value.is_finite() {
            return Err(E::invalid_value(de::Unexpected::Float(value), &self));
        }
        *self.0 = value;
        Ok(())
    }
    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        match text.trim() {
            "" => Ok(()),
            digits => match digits.parse() {
                Ok(value) => self.visit_f64(value),
                Err(_) => Err(E::invalid_value(de::Unexpected::Str(text), &self)),
            },
        }
    }
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

/// Reads a boolean, and also accepts strings, 0 and 1.
struct LenientBoolVisitor<'x>(&'x mut bool);

impl Visitor<'_> for LenientBoolVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("true or false")
    }
    fn visit_bool<E>(self, value: bool) -> Result<(), E> {
        *self.0 = value;
        Ok(())
    }
    fn visit_i64<E>(self, value: i64) -> Result<(), E> {
        *self.0 = value != 0;
        Ok(())
    }
    fn visit_u64<E>(self, value: u64) -> Result<(), E> {
        *self.0 = value != 0;
        Ok(())
    }
    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        let word = text.trim();
        if word.eq_ignore_ascii_case("true") || word == "1" {
            *self.0 = true;
        } else if word.eq_ignore_ascii_case("false") || word == "0" {
            *self.0 = false;
        } else if !word.is_empty() {
            return Err(E::invalid_value(de::Unexpected::Str(text), &self));
        }
        Ok(())
    }
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

macro_rules! scalars {
    ($($kind:ty: $reader:ident, $size:literal;)*) => {$(
        impl<'de> Field<'de> for $kind {
            fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
                json.deserialize_any($reader(self))
            }
        }
        impl WritableField for $kind {
            fn json_size(&self) -> usize {
                $size
            }
        }
    )*};
}

scalars! {
    i32: LenientIntVisitor, 11;
    i64: LenientIntVisitor, 20;
    f64: LenientFloatVisitor, 24;
    bool: LenientBoolVisitor, 5;
}

/// Reads any JSON value and keeps it unchanged.
impl<'de> Field<'de> for serde_json::Value {
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
        *self = de::Deserialize::deserialize(json)?;
        Ok(())
    }
}

impl WritableField for serde_json::Value {
    fn json_size(&self) -> usize {
        // A rough size estimate is enough: only clients send arbitrary JSON values.
        64
    }
}

impl<'de, T: Field<'de> + Default> Field<'de> for Vec<T> {
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
        struct Items<'x, T>(&'x mut Vec<T>);
        impl<'de, T: Field<'de> + Default> Visitor<'de> for Items<'_, T> {
            type Value = ();
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list")
            }
            fn visit_unit<E>(self) -> Result<(), E> {
                Ok(())
            }
            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
                self.0.clear();
                while let Some(item) = list.next_element_seed(DefaultSeed(PhantomData))? {
                    if self.0.len() == LIST_ITEMS_MAX {
                        return Err(de::Error::invalid_length(
                            self.0.len(),
                            &"at most 100000 elements",
                        ));
                    }
                    self.0.push(item);
                }
                Ok(())
            }
        }
        json.deserialize_any(Items(self))
    }
}

impl<T: WritableField> WritableField for Vec<T> {
    fn json_size(&self) -> usize {
        2 + self.iter().map(|item| item.json_size() + 3).sum::<usize>()
    }
}

impl<'de: 'a, 'a, T: Field<'de> + Default> Field<'de> for BTreeMap<Text<'a>, T> {
    fn read<D: Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
        struct Entries<'x, 'a, T>(&'x mut BTreeMap<Text<'a>, T>);
        impl<'de: 'a, 'a, T: Field<'de> + Default> Visitor<'de> for Entries<'_, 'a, T> {
            type Value = ();
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }
            fn visit_unit<E>(self) -> Result<(), E> {
                Ok(())
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
                self.0.clear();
                while let Some(FieldName(key)) = map.next_key::<FieldName<'de>>()? {
                    let value = map.next_value_seed(DefaultSeed(PhantomData))?;
                    self.0.insert(key, value);
                    if self.0.len() > MAP_ENTRIES_MAX {
                        return Err(de::Error::invalid_length(self.0.len(), &"at most 10000 entries"));
                    }
                }
                Ok(())
            }
        }
        json.deserialize_any(Entries(self))
    }
}

impl<T: WritableField> WritableField for BTreeMap<Text<'_>, T> {
    fn json_size(&self) -> usize {
        2 + self
            .iter()
            .map(|(key, value)| key.json_size() + value.json_size() + 6)
            .sum::<usize>()
    }
}

/// Reads an element of a list or a map, starting from the default value.
struct DefaultSeed<T>(PhantomData<T>);

impl<'de, T: Field<'de> + Default> DeserializeSeed<'de> for DefaultSeed<T> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<T, D::Error> {
        let mut value = T::default();
        value.read(json)?;
        Ok(value)
    }
}

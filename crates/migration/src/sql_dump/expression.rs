//! The expressions that dumps and hand-written setup scripts use.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::lexer::{Lexer, Token};
use super::table::Column;
use super::{Fault, Parsed, STATEMENT_BYTES_MAX};
use domain::model::{Md5, wildcard};

const DEPTH_MAX: usize = 32;
const OPERANDS_MAX: usize = 100_000;

/// A value as text; `None` is NULL.
pub(super) type Value = Option<String>;
/// Session variables. The names of user variables start with `@`.
pub(super) type Variables = BTreeMap<String, Value>;

/// How values are compared. Of two operands, the greater variant applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Collation {
    IgnoreCase,
    Binary,
    Numeric,
    /// Times have many spellings, so they are not compared.
    Time,
}

impl Collation {
    /// A string that is the same for all equal values.
    pub(super) fn key(self, text: &str) -> String {
        let text = text.trim_end_matches(' ');
        if self == Collation::IgnoreCase {
            text.to_lowercase()
        } else {
            text.to_owned()
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    And,
    Or,
    Not,
    IsNull,
    /// Whether the first operand has this order relative to any other.
    Compare(Ordering),
    Like,
    Concat,
    Replace,
    Md5,
}

#[derive(Debug)]
pub(super) enum Expression {
    Constant(Value, Collation),
    Column(usize, Collation),
    Apply(Operator, Vec<Expression>),
}

use Expression::{Apply, Constant};

impl Expression {
    /// The text that each column of a matching row must equal, as far as the condition shows it.
    pub(super) fn required_texts(&self) -> BTreeMap<usize, &str> {
        let Apply(operator, operands) = self else {
            return BTreeMap::new();
        };
        match (operator, &operands[..]) {
            (Operator::And, _) => operands.iter().flat_map(Expression::required_texts).collect(),
            (
                Operator::Compare(Ordering::Equal),
                [Expression::Column(column, left), Constant(Some(text), right)],
            ) if matches!(left.max(right), Collation::Binary | Collation::IgnoreCase) => {
                BTreeMap::from([(*column, text.as_str())])
            }
            _ => BTreeMap::new(),
        }
    }

    pub(super) fn parse(
        lexer: &mut Lexer<'_>,
        variables: &Variables,
        columns: &[Column],
    ) -> Parsed<Expression> {
        Parser {
            lexer,
            variables,
            columns,
            operands: 0,
        }
        .junction(Operator::Or, 0)
    }

    /// Evaluates one literal, variable or function call.
    pub(super) fn parse_value(lexer: &mut Lexer<'_>, variables: &Variables) -> Parsed<Value> {
        match (Parser {
            lexer,
            variables,
            columns: &[],
            operands: 0,
        })
        .operand(0)?
        {
            Constant(value, _) => Ok(value),
            other => other.evaluate(&[]),
        }
    }

    /// The only value of a column for which this condition can be true.
    pub(super) fn required_id(&self, column: usize) -> Option<u64> {
        let Apply(operator, operands) = self else {
            return None;
        };
        match (operator, &operands[..]) {
            (Operator::And, _) => operands.iter().find_map(|it| it.required_id(column)),
            (Operator::Compare(Ordering::Equal), [Expression::Column(it, _), Constant(Some(id), _)])
                if *it == column =>
            {
                id.parse().ok()
            }
            _ => None,
        }
    }

    pub(super) fn is_true(&self, row: &[Value]) -> Parsed<Option<bool>> {
        self.evaluate(row)?
            .map(|value| Ok(parse_integer(&value)? != 0))
            .transpose()
    }

    fn collation(&self) -> Collation {
        match self {
            Constant(_, collation) | Expression::Column(_, collation) => *collation,
            Apply(_, operands) => operands
                .iter()
                .map(Self::collation)
                .filter(|it| *it == Collation::Binary)
                .max()
                .unwrap_or(Collation::IgnoreCase),
        }
    }

    pub(super) fn evaluate(&self, row: &[Value]) -> Parsed<Value> {
        let (operator, operands) = match self {
            Constant(value, _) => return Ok(value.clone()),
            Expression::Column(column, _) => return Ok(row[*column].clone()),
            Apply(operator, operands) => (*operator, &operands[..]),
        };
        let truth = match (operator, operands) {
            (Operator::And | Operator::Or, _) => find_truth(
                operator == Operator::Or,
                operands.iter().map(|it| it.is_true(row)),
            )?,
            (Operator::Not, [operand]) => operand.is_true(row)?.map(|is_true| !is_true),
            (Operator::IsNull, [operand]) => Some(operand.evaluate(row)?.is_none()),
            (Operator::Compare(_) | Operator::Like, [left, others @ ..]) => {
                let value = left.evaluate(row)?;
                find_truth(
                    true,
                    others.iter().map(|right| {
                        let pair = value.as_ref().zip(right.evaluate(row)?);
                        let collation = left.collation().max(right.collation());
                        pair.map(|(left, right)| compare(operator, collation, left, &right))
                            .transpose()
                    }),
                )?
            }
            _ => return call_function(operator, operands, row),
        };
        Ok(truth.map(|is_true| u8::from(is_true).to_string()))
    }
}

/// OR if `decisive` is true, and otherwise AND, in three-valued logic.
fn find_truth(decisive: bool, operands: impl Iterator<Item = Parsed<Option<bool>>>) -> Parsed<Option<bool>> {
    let mut result = Some(!decisive);
    for operand in operands {
        match operand? {
            Some(truth) if truth == decisive => return Ok(Some(decisive)),
            truth => result = result.and(truth),
        }
    }
    Ok(result)
}

fn compare(operator: Operator, collation: Collation, left: &str, right: &str) -> Parsed<bool> {
    match (operator, collation) {
        (Operator::Compare(order), Collation::Numeric) => {
            Ok(parse_integer(left)?.cmp(&parse_integer(right)?) == order)
        }
        (Operator::Compare(Ordering::Equal), Collation::Binary | Collation::IgnoreCase) => {
            Ok(collation.key(left) == collation.key(right))
        }
        (Operator::Like, Collation::Binary) if !right.contains(['_', '\\', '*', '?']) => {
            Ok(wildcard::matches(&right.replace('%', "*"), left))
        }
        (Operator::Like, Collation::IgnoreCase) => compare(
            operator,
            Collation::Binary,
            &left.to_lowercase(),
            &right.to_lowercase(),
        ),
        _ => Err(Token::Word("where".to_owned()).unsupported()),
    }
}

fn call_function(function: Operator, operands: &[Expression], row: &[Value]) -> Parsed<Value> {
    let mut values = Vec::new();
    let mut bytes = 0;
    for operand in operands {
        let Some(value) = operand.evaluate(row)? else {
            return Ok(None);
        };
        bytes += value.len();
        check_size(bytes)?;
        values.push(value);
    }
    Ok(Some(match (function, &values[..]) {
        (Operator::Concat, _) => values.concat(),
        (Operator::Md5, [text]) => Md5::of(text.as_bytes()).hex().as_str().to_owned(),
        (Operator::Replace, [text, from, _]) if from.is_empty() => text.clone(),
        (Operator::Replace, [text, from, to]) => {
            check_size(text.matches(from).count().saturating_mul(to.len()))?;
            text.replace(from, to)
        }
        _ => return Err(Token::Symbol(b')').unsupported()),
    }))
}

pub(super) fn check_size(bytes: usize) -> Parsed<()> {
    match bytes {
        ..=STATEMENT_BYTES_MAX => Ok(()),
        _ => Err(Fault::too_large()),
    }
}

pub(super) fn parse_integer(text: &str) -> Parsed<i128> {
    text.parse()
        .map_err(|_| Fault::statement("a value must be an integer"))
}

struct Parser<'a, 'input> {
    lexer: &'a mut Lexer<'input>,
    variables: &'a Variables,
    columns: &'a [Column],
    operands: usize,
}

impl Parser<'_, '_> {
    fn junction(&mut self, operator: Operator, depth: usize) -> Parsed<Expression> {
        let mut operands = Vec::new();
        let is_or = operator == Operator::Or;
        while operands.is_empty() || self.lexer.accept(if is_or { "or" } else { "and" })? {
            operands.push(if is_or {
                self.junction(Operator::And, depth)
            } else {
                self.predicate(depth)
            }?);
        }
        Ok(if operands.len() == 1 {
            operands.remove(0)
        } else {
            Apply(operator, operands)
        })
    }

    fn predicate(&mut self, depth: usize) -> Parsed<Expression> {
        use Ordering::{Equal, Greater, Less};
        let left = self.operand(depth)?;
        let mut symbols = String::new();
        for symbol in ["is", "not", "null", "in", "like", "!", "<", ">", "="] {
            if self.lexer.accept(symbol)? {
                symbols.push_str(symbol);
            }
        }
        let (operator, mut operands) = match symbols.as_str() {
            "" => return Ok(left),
            "isnull" | "isnotnull" => (Operator::IsNull, Vec::new()),
            "in" | "notin" => (Operator::Compare(Equal), self.arguments(depth)?),
            "like" | "notlike" => (Operator::Like, vec![self.operand(depth)?]),
            "=" | "!=" | "<>" => (Operator::Compare(Equal), vec![self.operand(depth)?]),
            "<" | ">=" => (Operator::Compare(Less), vec![self.operand(depth)?]),
            ">" | "<=" => (Operator::Compare(Greater), vec![self.operand(depth)?]),
            _ => return Err(Token::Word(symbols).unsupported()),
        };
        operands.insert(0, left);
        let is_negated = symbols.contains("not") || ["!=", "<>", ">=", "<="].contains(&symbols.as_str());
        Ok(if is_negated {
            Apply(Operator::Not, vec![Apply(operator, operands)])
        } else {
            Apply(operator, operands)
        })
    }

    fn arguments(&mut self, depth: usize) -> Parsed<Vec<Expression>> {
        self.lexer.expect("(")?;
        let mut arguments = Vec::new();
        while arguments.is_empty() || self.lexer.accept(",")? {
            arguments.push(self.operand(depth + 1)?);
        }
        self.lexer.expect(")").map(|()| arguments)
    }

    fn operand(&mut self, depth: usize) -> Parsed<Expression> {
        self.operands += 1;
        if depth > DEPTH_MAX || self.operands > OPERANDS_MAX {
            return Err(Fault::too_large());
        }
        match self.lexer.next()? {
            Token::Symbol(b'(') => {
                let inner = self.junction(Operator::Or, depth + 1)?;
                self.lexer.expect(")").map(|()| inner)
            }
            Token::Symbol(b'-') => Ok(number(-parse_integer(&self.lexer.name()?)?.saturating_abs())),
            Token::Text(text) => self.string(text),
            Token::Name(name) => self.column(name),
            Token::Word(word) => self.word(word, depth),
            other => Err(other.unsupported()),
        }
    }

    fn word(&mut self, word: String, depth: usize) -> Parsed<Expression> {
        let is_call = *self.lexer.peek()? == Token::Symbol(b'(');
        match word.as_str() {
            "null" => Ok(Constant(None, Collation::IgnoreCase)),
            "true" | "false" => Ok(number((word == "true").into())),
            "concat" if is_call => Ok(Apply(Operator::Concat, self.arguments(depth)?)),
            "replace" if is_call => Ok(Apply(Operator::Replace, self.arguments(depth)?)),
            "md5" if is_call => Ok(Apply(Operator::Md5, self.arguments(depth)?)),
            "now" | "sysdate" | "current_timestamp" => {
                if self.lexer.accept("(")? {
                    self.lexer.finish_element(|_, _| Ok(()))?;
                    self.lexer.expect(")")?;
                }
                self.variable("timestamp")
            }
            "_binary" | "_utf8" | "_utf8mb3" | "_utf8mb4" | "n" => self.operand(depth + 1),
            "x" | "b" => match self.lexer.next()? {
                Token::Text(digits) if word == "x" => decode_hex(&digits),
                Token::Text(bit) if bit == b"0" || bit == b"1" => Ok(number((bit == b"1").into())),
                other => Err(other.unsupported()),
            },
            _ if word.starts_with("0x") => decode_hex(&word.as_bytes()[2..]),
            _ if word.starts_with('@') => self.variable(word.trim_start_matches("@@")),
            _ => word.parse().map(number).or_else(|_| self.column(word)),
        }
    }

    fn string(&self, text: Vec<u8>) -> Parsed<Expression> {
        let charset = self
            .variables
            .get("character_set_client")
            .and_then(Option::as_deref)
            .unwrap_or_default()
            .to_ascii_lowercase();
        if !text.is_ascii() && !charset.starts_with("utf8") && charset != "binary" {
            return Err(not_utf8_error());
        }
        decode_utf8(text)
    }

    fn variable(&mut self, name: &str) -> Parsed<Expression> {
        let value = self
            .variables
            .get(name)
            .ok_or_else(|| Token::Word(name.to_owned()).unsupported())?;
        // Each use is a copy, so each kilobyte counts towards the size of the expression.
        self.operands += value.as_ref().map_or(0, String::len) >> 10;
        Ok(Constant(value.clone(), Collation::IgnoreCase))
    }

    fn column(&self, name: String) -> Parsed<Expression> {
        let position = self.columns.iter().position(|column| column.name == name);
        position
            .map(|it| Expression::Column(it, self.columns[it].collation))
            .ok_or_else(|| Token::Name(name).unsupported())
    }
}

fn number(value: i128) -> Expression {
    Constant(Some(value.to_string()), Collation::Numeric)
}

fn decode_hex(digits: &[u8]) -> Parsed<Expression> {
    let bytes = digits
        .rchunks(2)
        .rev()
        .map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok());
    decode_utf8(
        bytes
            .collect::<Option<_>>()
            .ok_or_else(|| Token::Word("0x".to_owned()).unsupported())?,
    )
}

fn decode_utf8(bytes: Vec<u8>) -> Parsed<Expression> {
    Ok(Constant(
        Some(String::from_utf8(bytes).map_err(|_| not_utf8_error())?),
        Collation::IgnoreCase,
    ))
}

fn not_utf8_error() -> Fault {
    Fault::statement(
        "the encoding of a value is not UTF-8; convert the file, or dump with --default-character-set=utf8mb4",
    )
}

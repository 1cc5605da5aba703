//! Executes the part of a statement that follows the name of a Nacos table.

use domain::model::Md5;

use super::expression::{Collation, Expression, Value, Variables, check_size, parse_integer};
use super::lexer::{Lexer, Token};
use super::table::{Column, DEFINITIONS_MAX, OnDuplicate, RowFile, Table};
use super::{Fault, Parsed};

pub(super) struct TableStatement<'a, 'input> {
    pub(super) lexer: &'a mut Lexer<'input>,
    pub(super) variables: &'a Variables,
    pub(super) file: &'a mut RowFile,
    pub(super) table: &'a mut Table,
}

impl TableStatement<'_, '_> {
    pub(super) fn create(&mut self) -> Parsed<()> {
        self.lexer.expect("(")?;
        let mut inheriting = Vec::from_iter(self.define()?);
        while self.lexer.accept(",")? {
            inheriting.extend(self.define()?);
        }
        self.lexer.expect(")")?;
        while *self.lexer.peek()? != Token::End {
            match self.lexer.next()? {
                Token::Word(word) if word == "select" => return Err(Token::Word(word).unsupported()),
                Token::Word(word) if word == "auto_increment" => self.set_next_id()?,
                token => {
                    self.table.is_case_sensitive |= collation_from_name(&token) == Some(Collation::Binary)
                }
            }
        }
        for column in inheriting.into_iter().filter(|_| self.table.is_case_sensitive) {
            self.table.columns[column].collation = Collation::Binary;
        }
        Ok(())
    }

    pub(super) fn alter(&mut self) -> Parsed<()> {
        loop {
            match self.lexer.name()?.as_str() {
                "disable" | "enable" => self.lexer.expect("keys")?,
                "auto_increment" => self.set_next_id()?,
                "add" => drop(self.define()?),
                // phpMyAdmin declares the auto-increment column after the rows.
                "modify" if ["id", "nid"].contains(&self.lexer.name()?.as_str()) => {
                    self.lexer.finish_element(|_, token| reject_reordering(&token))?;
                }
                other => return Err(Token::Word(other.to_owned()).unsupported()),
            }
            if !self.lexer.accept(",")? {
                return Ok(());
            }
        }
    }

    fn set_next_id(&mut self) -> Parsed<()> {
        self.lexer.accept("=")?;
        let last = u64::try_from(parse_integer(&self.lexer.name()?)?.saturating_sub(1));
        self.table.last_id = self.table.last_id.max(last.unwrap_or_default());
        Ok(())
    }

    /// Adds a column or a key. Returns the position of a column that has the collation of the table.
    fn define(&mut self) -> Parsed<Option<usize>> {
        let is_constraint = self.lexer.accept("constraint")?;
        let mut is_unique = self.lexer.accept_any(&["primary", "unique"])?;
        if is_constraint && !is_unique {
            self.lexer.name()?;
            is_unique = self.lexer.accept_any(&["primary", "unique"])?;
        }
        if is_unique {
            self.define_unique_key()?;
        } else if !is_constraint
            && !self
                .lexer
                .accept_any(&["key", "index", "fulltext", "foreign", "check"])?
        {
            return self.define_column();
        }
        self.lexer.finish_element(|_, _| Ok(())).map(|()| None)
    }

    pub(super) fn define_unique_key(&mut self) -> Parsed<()> {
        while !self.lexer.accept("(")? {
            self.lexer.name()?;
        }
        let columns = self.column_list()?;
        self.table.add_unique_key(self.file, columns)?;
        self.lexer.finish_element(|_, _| Ok(()))
    }

    fn define_column(&mut self) -> Parsed<Option<usize>> {
        self.lexer.accept("column")?;
        let name = self.lexer.name()?;
        let kind = self.lexer.name()?;
        if name == "if" || name == "like" || self.table.position(&name).is_some() {
            return Err(Token::Name(name).unsupported());
        }
        let mut collation = match kind.as_str() {
            "datetime" | "timestamp" => Some(Collation::Time),
            _ => (kind.contains("int") || kind.starts_with("bool")).then_some(Collation::Numeric),
        };
        let mut default = None;
        let mut is_unique = false;
        self.lexer.finish_element(|lexer, token| {
            match &token {
                Token::Word(word) if word == "default" => {
                    default = Expression::parse_value(lexer, self.variables)?
                }
                Token::Word(word) if word == "primary" || word == "unique" => is_unique = true,
                _ => collation = collation.or(collation_from_name(&token)),
            }
            reject_reordering(&token)
        })?;
        let inherited = if self.table.is_case_sensitive {
            Collation::Binary
        } else {
            Collation::IgnoreCase
        };
        let position = self.table.add_column(Column {
            name,
            default,
            collation: collation.unwrap_or(inherited),
        })?;
        if is_unique {
            self.table.add_unique_key(self.file, vec![position])?;
        }
        Ok(collation.is_none().then_some(position))
    }

    fn column_list(&mut self) -> Parsed<Vec<usize>> {
        let mut columns = Vec::new();
        while columns.is_empty() || (columns.len() < DEFINITIONS_MAX && self.lexer.accept(",")?) {
            columns.push(self.table.target_column(&self.lexer.name()?)?);
            self.lexer.finish_element(|_, _| Ok(()))?;
        }
        self.lexer.expect(")").map(|()| columns)
    }

    pub(super) fn insert(&mut self, policy: OnDuplicate, keeps_zero_id: bool) -> Parsed<()> {
        let columns = match self.lexer.accept("(")? {
            true => self.column_list()?,
            false if self.table.is_implicit => {
                return Err(Fault::statement(
                    "the order of the columns is unknown; add the CREATE TABLE statement to the file",
                ));
            }
            false => Vec::from_iter(0..self.table.columns.len()),
        };
        if !self.lexer.accept("value")? {
            self.lexer.expect("values")?;
        }
        loop {
            let mut row = self.values(&columns)?;
            self.check_escapes(&row)?;
            if let Some(column) = self.table.id_column().filter(|_| !keeps_zero_id) {
                row[column].take_if(|id| id == "0");
            }
            self.table.insert(self.file, row, policy)?;
            if !self.lexer.accept(",")? {
                return Ok(());
            }
        }
    }

    /// Fails if the `md5` column proves that the backslashes in the content of a row are not escape characters.
    fn check_escapes(&mut self, row: &[Value]) -> Parsed<()> {
        let strings = std::mem::take(&mut self.lexer.verbatim_strings);
        let column = |name| row[self.table.position(name)?].as_deref();
        let Some((md5, content)) = column("md5").and_then(Md5::from_hex).zip(column("content")) else {
            return Ok(());
        };
        if strings.is_empty() || md5 == Md5::of(content.as_bytes()) {
            return Ok(());
        }

        for verbatim in strings {
            // The lexer has read CRLF as LF.
            let with_crlf = String::from_utf8_lossy(&verbatim).replace('\n', "\r\n");
            if md5 == Md5::of(&verbatim) || md5 == Md5::of(with_crlf.as_bytes()) {
                return Err(Fault::other_dialect(
                    "the column md5 shows that backslashes are not escape characters in this file",
                ));
            }
        }
        Ok(())
    }

    fn values(&mut self, columns: &[usize]) -> Parsed<Vec<Value>> {
        let mut row = Vec::from_iter(self.table.columns.iter().map(|column| column.default.clone()));
        self.lexer.expect("(")?;
        for (number, column) in (1..).zip(columns) {
            if !self.lexer.accept("default")? {
                assign(
                    &mut row,
                    *column,
                    Expression::parse_value(self.lexer, self.variables)?,
                )?;
            }
            match (self.lexer.next()?, number == columns.len()) {
                (Token::Symbol(b','), false) | (Token::Symbol(b')'), true) => {}
                (Token::Symbol(b',' | b')'), _) => {
                    return Err(Fault::statement(
                        "the number of values differs from the number of columns",
                    ));
                }
                (other, _) => return Err(other.unsupported()),
            }
        }
        Ok(row)
    }

    pub(super) fn update(&mut self) -> Parsed<()> {
        self.lexer.expect("set")?;
        let mut assignments = Vec::new();
        while assignments.is_empty() || (assignments.len() < DEFINITIONS_MAX && self.lexer.accept(",")?) {
            let column = self.table.target_column(&self.lexer.name()?)?;
            self.lexer.expect("=")?;
            assignments.push((column, self.expression()?));
        }
        self.replace_matching_rows(Some(&assignments))
    }

    /// Updates the rows that match the `WHERE` clause. Without assignments, deletes them.
    pub(super) fn replace_matching_rows(
        &mut self,
        assignments: Option<&[(usize, Expression)]>,
    ) -> Parsed<()> {
        let condition = self
            .lexer
            .accept("where")?
            .then(|| self.expression())
            .transpose()?;
        let only = self
            .table
            .id_column()
            .and_then(|column| condition.as_ref()?.required_id(column));
        let candidates = match (only, &condition) {
            (Some(id), _) => vec![id],
            (None, Some(condition)) => self.table.candidates(self.file, &condition.required_texts())?,
            (None, None) => self.table.ids(),
        };
        for id in candidates {
            let Some(mut row) = self.table.get(self.file, id)? else {
                continue;
            };
            if condition.as_ref().map_or(Ok(Some(true)), |it| it.is_true(&row))? != Some(true) {
                continue;
            }
            self.table.remove(self.file, id)?;
            let Some(assignments) = assignments else { continue };
            for (column, expression) in assignments {
                let value = expression.evaluate(&row)?;
                assign(&mut row, *column, value)?;
            }
            self.table.insert(self.file, row, OnDuplicate::Fail)?;
        }
        Ok(())
    }

    fn expression(&mut self) -> Parsed<Expression> {
        Expression::parse(self.lexer, self.variables, &self.table.columns)
    }
}

fn assign(row: &mut [Value], column: usize, value: Value) -> Parsed<()> {
    row[column] = value;
    check_size(row.iter().flatten().map(String::len).sum())
}

fn reject_reordering(token: &Token) -> Parsed<()> {
    match token {
        Token::Word(word) if ["first", "after", "as"].contains(&word.as_str()) => Err(token.unsupported()),
        _ => Ok(()),
    }
}

fn collation_from_name(token: &Token) -> Option<Collation> {
    let name = match token {
        Token::Word(name) | Token::Name(name) => name.as_bytes(),
        Token::Text(name) => name,
        _ => return None,
    };
    match name.strip_prefix(b"utf8")? {
        [.., b'_', b'c', b'i'] => Some(Collation::IgnoreCase),
        [.., b'_', b'b', b'i', b'n'] | [.., b'_', b'c', b's'] => Some(Collation::Binary),
        _ => None,
    }
}

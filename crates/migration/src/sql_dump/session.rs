//! Runs the statements of a dump: selects databases, tracks variables and transactions, and skips unrelated tables.

use std::collections::btree_map::{BTreeMap, Entry};

use super::expression::{Expression, Variables, check_size};
use super::lexer::{Lexer, Token};
use super::statement::TableStatement;
use super::table::{OnDuplicate, RowFile, Table};
use super::{Fault, Parsed};
use crate::database::{CONFIG_TABLE, HISTORY_TABLE, TABLES};

/// Maximum number of databases, and of variables.
const NAMES_MAX: usize = 10_000;
/// By how much updates and default values may make the stored rows larger than four times the dump.
const GROWTH_BYTES_MAX: u64 = 1 << 30;
const MODIFIERS: &[&str] = &["low_priority", "high_priority", "delayed", "quick"];
const IF_EXISTS: &[&str] = &["if", "not", "exists"];

#[derive(Debug, Default)]
pub(super) struct Database {
    pub(super) tables: BTreeMap<String, Table>,
    /// The first error. It is reported only if this database is imported, because others can have `users` too.
    pub(super) error: Option<String>,
}

/// The names of a database and a table.
type TableName = (String, String);

pub(super) struct Session<'a> {
    lexer: Lexer<'a>,
    pub(super) file: RowFile,
    pub(super) databases: BTreeMap<String, Database>,
    /// The database of the last `USE`.
    selected: String,
    /// The database of the Nacos table that the current statement changes.
    affected: Option<String>,
    variables: Variables,
    is_in_transaction: bool,
    /// The line of the first change that is not committed.
    uncommitted_line: Option<usize>,
}

impl<'a> Session<'a> {
    pub(super) fn new(lexer: Lexer<'a>, file: RowFile, now: &str) -> Session<'a> {
        let variables = [
            ("timestamp", now),
            ("character_set_client", "utf8mb4"),
            ("sql_mode", ""),
            ("autocommit", "1"),
        ];
        Session {
            lexer,
            file,
            databases: BTreeMap::new(),
            selected: String::new(),
            affected: None,
            variables: variables
                .map(|(name, value)| (name.to_owned(), Some(value.to_owned())))
                .into(),
            is_in_transaction: false,
            uncommitted_line: None,
        }
    }

    pub(super) fn run(&mut self) -> Result<(), String> {
        self.run_statements()
            .map_err(|(Fault::File(reason) | Fault::Statement(reason))| self.with_line(&reason))
    }

    fn with_line(&self, reason: &str) -> String {
        format!("line {}: {reason}", self.lexer.statement_line)
    }

    fn run_statements(&mut self) -> Parsed<()> {
        while self.lexer.begin_statement()? {
            self.file.bytes_max = GROWTH_BYTES_MAX + 4 * self.lexer.input.offset;
            match (self.execute(), self.affected.take()) {
                (Err(Fault::Statement(reason)), Some(database)) => {
                    let error = self.with_line(&reason);
                    self.databases
                        .entry(database)
                        .or_default()
                        .error
                        .get_or_insert(error);
                    self.skip_statement(false)?;
                }
                (result, _) => result.and_then(|()| self.skip_statement(true))?,
            }
            if self.databases.len().max(self.variables.len()) > NAMES_MAX {
                return Err(Fault::too_large());
            }
        }
        self.check_committed()
    }

    /// Without a delimiter, the rest of a statement includes the next one. `is_checked` rejects that if it changes Nacos.
    fn skip_statement(&mut self, is_checked: bool) -> Parsed<()> {
        while *self.lexer.peek()? != Token::End {
            match self.lexer.next()? {
                // The statement may assign to the variable, whose value is then unknown.
                Token::Word(name) if name.starts_with('@') => drop(self.variables.remove(&name)),
                token if is_checked => reject_next_statement(&mut self.lexer, &token)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn execute(&mut self) -> Parsed<()> {
        if *self.lexer.peek()? == Token::End {
            return Ok(());
        }
        let verb = self.lexer.name()?;
        if [
            "begin", "start", "commit", "create", "drop", "alter", "truncate", "lock", "unlock",
        ]
        .contains(&verb.as_str())
        {
            self.is_in_transaction = verb == "begin" || verb == "start";
            self.uncommitted_line = None;
        }
        match verb.as_str() {
            "use" => {
                self.selected = self.lexer.name()?;
                self.lexer.ends_with_line = true;
                while self.lexer.accept("-")? {
                    self.selected = format!("{}-{}", self.selected, self.lexer.name()?);
                }
                self.lexer.expect_end()
            }
            "set" => self.set_variables(),
            "insert" | "replace" | "update" | "delete" => self.change_rows(&verb),
            "create" => self.create(),
            "drop" => self.drop(),
            "alter" if self.lexer.accept("table")? => match self
                .lexer
                .accept_any(IF_EXISTS)
                .and_then(|_| self.nacos_table())?
            {
                Some(name) => self.with_table(name, |it| it.alter()),
                None if self.lexer.accept("rename")? => self.reject_nacos_tables(&verb, ""),
                None => Ok(()),
            },
            "truncate" => {
                self.lexer.accept("table")?;
                let Some(name) = self.nacos_table()? else {
                    return Ok(());
                };
                self.with_table(name, |it| {
                    it.table.truncate();
                    Ok(())
                })
            }
            "rollback" => self.check_committed().map(|()| self.is_in_transaction = false),
            "begin" | "commit" => self.lexer.accept("work").and_then(|_| self.lexer.expect_end()),
            "alter" | "rename" | "load" | "with" => self.reject_nacos_tables(&verb, ""),
            "start" | "stop" | "change" | "lock" | "unlock" | "select" | "show" | "grant" | "revoke"
            | "flush" | "analyze" | "optimize" | "prepare" | "deallocate" => Ok(()),
            _ => {
                self.affected = ["call", "execute", "do"]
                    .contains(&verb.as_str())
                    .then(|| self.selected.clone());
                Err(Token::Word(verb).unsupported())
            }
        }
    }

    fn check_committed(&mut self) -> Parsed<()> {
        let Some(line) = self.uncommitted_line else {
            return Ok(());
        };
        self.lexer.statement_line = line;
        Err(Fault::file(
            "this change is never committed; the file is incomplete, or uses ROLLBACK",
        ))
    }

    fn variable(&self, name: &str) -> String {
        self.variables
            .get(name)
            .cloned()
            .flatten()
            .unwrap_or_default()
            .to_ascii_lowercase()
    }

    fn commits_each_statement(&self) -> bool {
        !self.is_in_transaction && !["0", "off"].contains(&self.variable("autocommit").as_str())
    }

    fn set_variables(&mut self) -> Parsed<()> {
        loop {
            self.lexer.accept_any(&["session", "@@session", "character"])?;
            self.lexer.accept(".")?;
            let name = match self.lexer.name()?.trim_start_matches("@@") {
                "names" | "set" | "charset" => "character_set_client".to_owned(),
                "standard_conforming_strings" | "client_encoding" | "search_path" => {
                    return Err(Fault::other_dialect("this is a PostgreSQL dump"));
                }
                "statement" => return self.reject_nacos_tables("set", ""),
                name => name.to_owned(),
            };
            self.lexer.accept(":")?;
            self.lexer.accept("=")?;
            let value = match self.lexer.peek()? {
                Token::Word(word)
                    if !name.starts_with('@')
                        && !word.starts_with('@')
                        && word != "concat"
                        && word != "replace" =>
                {
                    self.lexer.name().map(Some)
                }
                _ => Expression::parse_value(&mut self.lexer, &self.variables),
            };
            let is_complete =
                !name.starts_with('@') || matches!(self.lexer.peek()?, Token::End | Token::Symbol(b','));
            match value {
                Err(fault @ Fault::File(_)) => return Err(fault),
                Ok(value) if is_complete => self.variables.insert(name, value),
                _ => self.variables.remove(&name),
            };
            check_size(self.variables.values().flatten().map(String::len).sum())?;
            self.lexer
                .finish_element(|lexer, token| reject_next_statement(lexer, &token))?;
            if !self.lexer.accept(",")? || !matches!(self.lexer.peek()?, Token::Word(_)) {
                break;
            }
        }
        let mode = self.variable("sql_mode");
        self.lexer.has_backslash_escapes = !mode.contains("no_backslash_escapes");
        self.lexer.has_ansi_quotes = mode.contains("ansi");
        if self.commits_each_statement() {
            self.uncommitted_line = None;
        }
        Ok(())
    }

    fn change_rows(&mut self, verb: &str) -> Parsed<()> {
        self.lexer.accept_any(MODIFIERS)?;
        let policy = match self.lexer.accept("ignore")? {
            true => OnDuplicate::Ignore,
            false if verb == "replace" => OnDuplicate::Replace,
            false => OnDuplicate::Fail,
        };
        self.lexer.accept_any(&["into", "from"])?;
        let Some(name) = self.nacos_table()? else {
            return match verb {
                "update" => self.reject_nacos_tables(verb, "set"),
                "delete" => self.reject_nacos_tables(verb, "where"),
                _ => Ok(()),
            };
        };
        if !self.commits_each_statement() {
            self.uncommitted_line.get_or_insert(self.lexer.statement_line);
        }
        let keeps_zero_id = self.variable("sql_mode").contains("no_auto_value_on_zero");
        self.with_table(name, |it| match verb {
            "update" => it.update(),
            "delete" => it.replace_matching_rows(None),
            _ => it.insert(policy, keeps_zero_id),
        })
    }

    fn create(&mut self) -> Parsed<()> {
        let replaces = self.lexer.accept_any(&["or", "replace"])?;
        if self.lexer.accept("unique")? {
            while self.lexer.name()? != "on" {}
            return self
                .nacos_table()?
                .map_or(Ok(()), |name| self.with_table(name, |it| it.define_unique_key()));
        }
        if self
            .lexer
            .accept_any(&["index", "view", "algorithm", "user", "database", "schema"])?
        {
            return Ok(());
        }
        if !self.lexer.accept("table")? {
            return self.reject_nacos_tables("create", "");
        }
        let may_exist = self.lexer.accept_any(IF_EXISTS)?;
        let Some(name) = self.nacos_table()? else {
            return Ok(());
        };
        let tables = &mut self.databases.entry(name.0.clone()).or_default().tables;
        if tables.contains_key(&name.1) && !replaces {
            return may_exist
                .then_some(())
                .ok_or_else(|| Fault::statement("the table exists already"));
        }
        tables.insert(name.1.clone(), Table::default());
        self.with_table(name, |it| it.create())
    }

    fn drop(&mut self) -> Parsed<()> {
        let kind = self.lexer.name()?;
        self.lexer.accept_any(IF_EXISTS)?;
        match kind.as_str() {
            "database" | "schema" => drop(self.databases.remove(&self.lexer.name()?)),
            "index" => self.reject_nacos_tables("drop", "")?,
            "table" | "tables" => loop {
                if let Some((database, table)) = self.nacos_table()? {
                    self.databases.entry(database).or_default().tables.remove(&table);
                }
                if !self.lexer.accept(",")? {
                    break;
                }
            },
            _ => {}
        }
        Ok(())
    }

    /// Reads the name of a table. `None` unless Nacos has a table of that name.
    fn nacos_table(&mut self) -> Parsed<Option<TableName>> {
        let mut name = (self.selected.clone(), self.lexer.name()?);
        if self.lexer.accept(".")? && !self.lexer.accept("*")? {
            name = (name.1, self.lexer.name()?);
        }
        self.affected = TABLES.contains(&name.1.as_str()).then(|| name.0.clone());
        Ok(self.affected.is_some().then_some(name))
    }

    /// Fails if a statement that is not executed names a Nacos table before the keyword `until`.
    fn reject_nacos_tables(&mut self, verb: &str, until: &str) -> Parsed<()> {
        while *self.lexer.peek()? != Token::End && !self.lexer.accept(until)? {
            if !matches!(self.lexer.peek()?, Token::Word(_) | Token::Name(_)) {
                self.lexer.next()?;
            } else if let Some(name) = self.nacos_table()? {
                return self.with_table(name, |_| Err(Token::Word(verb.to_owned()).unsupported()));
            }
        }
        Ok(())
    }

    fn with_table(
        &mut self,
        (database, name): TableName,
        execute: impl FnOnce(&mut TableStatement<'_, '_>) -> Parsed<()>,
    ) -> Parsed<()> {
        let has_table = |database: &str| {
            self.databases
                .get(database)
                .is_some_and(|it| it.tables.contains_key(&name))
        };
        if has_table("") && !has_table(&database) {
            return Err(Fault::file(
                "the database of the earlier tables is unknown; begin the file with a USE statement",
            ));
        }
        let table = match self.databases.entry(database).or_default().tables.entry(name) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let table = implicit_table(entry.key(), &mut self.file)?;
                entry.insert(table)
            }
        };
        execute(&mut TableStatement {
            lexer: &mut self.lexer,
            variables: &self.variables,
            file: &mut self.file,
            table,
        })?;
        self.lexer.expect_end()
    }
}

fn reject_next_statement(lexer: &mut Lexer<'_>, token: &Token) -> Parsed<()> {
    if matches!(token, Token::Word(word) if ["into", "update", "delete"].contains(&word.as_str())) {
        lexer.accept("from")?;
        if matches!(lexer.peek()?, Token::Word(name) | Token::Name(name) if TABLES.contains(&name.as_str())) {
            lexer.next()?;
            // After ON DUPLICATE KEY UPDATE, it is a column.
            if !lexer.accept("=")? {
                return Err(Fault::file("this statement lacks its `;`"));
            }
        }
    }
    Ok(())
}

/// A table for a dump without a schema, with the keys that all Nacos versions have.
fn implicit_table(name: &str, file: &mut RowFile) -> Parsed<Table> {
    let mut table = Table::default();
    table.is_implicit = true;
    table.target_column(if [HISTORY_TABLE, "config_tags_relation"].contains(&name) {
        "nid"
    } else {
        "id"
    })?;
    let key: &[&str] = match name {
        CONFIG_TABLE | "config_info_beta" => &["data_id", "group_id", "tenant_id"],
        "config_info_tag" => &["data_id", "group_id", "tenant_id", "tag_id"],
        "config_info_gray" => &["data_id", "group_id", "tenant_id", "gray_name"],
        "tenant_info" => &["kp", "tenant_id"],
        "users" => &["username"],
        _ => return Ok(table),
    };
    let key = key
        .iter()
        .map(|name| table.target_column(name))
        .collect::<Parsed<_>>()?;
    table.add_unique_key(file, key).map(|()| table)
}

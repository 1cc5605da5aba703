//! Pagination: `pageNo` and `pageSize` in a request, and a page in a response.

use serde::Serialize;

use super::form::Params;
use super::reply::LazyList;
use domain::model::{Page, PageRequest};
use engine::error::{Error, Result};
use rnacos_service::naming::lists::ListRange;

/// Default page number and page size.
pub(super) const DEFAULT_PAGE: PageRequest = PageRequest { number: 1, size: 100 };

/// `pageNo` and `pageSize` in API v1 and v2. If there is no default, both are required.
pub(super) fn parse_page(params: &Params<'_>, default: Option<PageRequest>) -> Result<PageRequest> {
    let kind = if default.is_some() {
        "java.lang.Integer"
    } else {
        "int"
    };
    let number = |name: &'static str, default: Option<usize>| match params.get(name) {
        None | Some("") => default.ok_or(Error::Missing { name, kind: "int" }),
        Some(text) => non_negative_integer(text, kind),
    };
    let (page, size) = (
        number("pageNo", default.map(|page| page.number))?,
        number("pageSize", default.map(|page| page.size))?,
    );
    let request = PageRequest::new(page, size);
    request.ok_or_else(|| {
        // The error message of the Java server includes the Data ID and group of the requested config.
        let text = |name: &str| params.get(name).unwrap_or_default();
        Error::Invalid(format!(
            "serialize page error, dataId={}, group={};caused: pageNo and pageSize must be greater than zero",
            text("dataId"),
            text("group")
        ))
    })
}

/// `pageNo` and `pageSize` in API v3. Both are optional.
pub(super) fn parse_page_v3(params: &Params<'_>) -> Result<PageRequest> {
    let number = |name: &'static str, default: usize| {
        let text = params.get(name).map(str::trim).filter(|text| !text.is_empty());
        let Some(text) = text else { return Ok(default) };
        let number: i32 = text.parse().map_err(|_| Error::Unreadable {
            kind: "int",
            text: text.to_owned(),
        })?;
        let positive = usize::try_from(number).ok().filter(|number| *number > 0);
        positive.ok_or_else(|| {
            Error::Invalid(format!(
                "Required parameter '{name}' should be positive integer, current is {number}"
            ))
        })
    };
    Ok(PageRequest {
        number: number("pageNo", DEFAULT_PAGE.number)?,
        size: number("pageSize", DEFAULT_PAGE.size)?,
    })
}

/// Parses a non-negative integer. A negative value counts as 0, because callers reject both in the same way.
fn non_negative_integer(text: &str, kind: &'static str) -> Result<usize> {
    let unreadable = || Error::Unreadable {
        kind,
        text: text.to_owned(),
    };
    let number: i32 = text.trim().parse().map_err(|_| unreadable())?;
    Ok(usize::try_from(number).unwrap_or(0))
}

/// A page in a response.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "{Items}Page")]
#[serde(rename_all = "camelCase")]
pub(super) struct PageJson<Items> {
    total_count: usize,
    page_number: usize,
    pages_available: usize,
    page_items: Items,
}

impl<T> PageJson<Vec<T>> {
    /// A page whose items are produced during serialization, so that a long page uses little memory.
    pub(super) fn with_lazy_items<'a, Shown: Serialize + 'a>(
        page: &'a Page<T>,
        show: impl Fn(&'a T) -> Shown + Clone + 'a,
    ) -> PageJson<impl Serialize + 'a> {
        PageJson {
            total_count: page.total,
            page_number: page.number,
            pages_available: page.available,
            page_items: LazyList(page.items.iter().map(show)),
        }
    }
}

impl<T> From<Page<T>> for PageJson<Vec<T>> {
    fn from(page: Page<T>) -> PageJson<Vec<T>> {
        PageJson {
            total_count: page.total,
            page_number: page.number,
            pages_available: page.available,
            page_items: page.items,
        }
    }
}

pub(super) fn page_range(page: PageRequest) -> ListRange {
    ListRange {
        skip: page.offset(),
        take: page.size,
    }
}

pub(super) fn to_page_json<T>(page: PageRequest, total: usize, items: Vec<T>) -> PageJson<Vec<T>> {
    PageJson::from(Page::new(page, total, items))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_parameters_are_parsed_like_java_server() {
        let read = |query: &str, default| parse_page(&Params::parse(query.as_bytes(), b"").unwrap(), default);
        let wanted = |number, size| Ok(PageRequest { number, size });
        assert_eq!(read("pageNo=2&pageSize=10", None), wanted(2, 10));
        assert_eq!(read("pageNo=1&pageSize=1000000", None), wanted(1, 1_000_000));
        assert_eq!(
            read("pageSize=10", None),
            Err(Error::Missing {
                name: "pageNo",
                kind: "int"
            })
        );
        assert_eq!(read("", PageRequest::new(1, 100)), wanted(1, 100));
        assert!(matches!(
            read("pageNo=x&pageSize=10", None),
            Err(Error::Unreadable { .. })
        ));
        for zero in [
            "pageNo=0&pageSize=10",
            "pageNo=1&pageSize=0",
            "pageNo=-1&pageSize=10",
        ] {
            assert!(matches!(read(zero, None), Err(Error::Invalid(_))), "{zero}");
        }
    }

    #[test]
    fn pages_have_defaults_and_start_at_one() {
        let read = |query: &str| parse_page_v3(&Params::parse(query.as_bytes(), b"").unwrap());
        assert_eq!(read("pageNo=&x=1"), Ok(DEFAULT_PAGE));
        let wanted = |number, size| Ok(PageRequest { number, size });
        assert_eq!(read("pageNo=2&pageSize=9999"), wanted(2, 9_999));
        for (wrong, text) in [("pageNo=0", "'pageNo'"), ("pageSize=-1", "current is -1")] {
            let error = read(wrong).unwrap_err();
            assert!(
                matches!(&error, Error::Invalid(reason) if reason.contains(text)),
                "{error}"
            );
        }
        assert!(matches!(read("pageNo=x"), Err(Error::Unreadable { .. })));
    }
}

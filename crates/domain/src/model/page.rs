//! Pagination of lists.

/// The requested page of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageRequest {
    /// Page number, starting at 1.
    pub number: usize,
    /// Maximum number of items per page, at least 1.
    pub size: usize,
}

impl PageRequest {
    /// Creates a page request. Returns `None` if either number is zero, which Nacos rejects.
    pub fn new(number: usize, size: usize) -> Option<PageRequest> {
        (number > 0 && size > 0).then_some(PageRequest { number, size })
    }

    /// Zero-based position of the page's first item in the full list.
    pub fn offset(&self) -> usize {
        self.number.saturating_sub(1).saturating_mul(self.size)
    }

    /// The same page with at most `size` items.
    pub fn limit_size(self, size: usize) -> PageRequest {
        PageRequest {
            size: self.size.min(size),
            ..self
        }
    }

    /// Extracts this page from the full list.
    pub fn paginate<T>(self, all: Vec<T>) -> Page<T> {
        let total = all.len();
        let items = all.into_iter().skip(self.offset()).take(self.size);
        Page::new(self, total, items.collect())
    }
}

/// A page of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T> {
    /// Number of items in the full list.
    pub total: usize,
    /// The requested page number, even if it is beyond the last page.
    pub number: usize,
    /// Number of pages in the full list; 0 if the list is empty.
    pub available: usize,
    /// The items of this page.
    pub items: Vec<T>,
}

impl<T> Page<T> {
    /// Creates the page for a request.
    pub fn new(request: PageRequest, total: usize, items: Vec<T>) -> Page<T> {
        debug_assert!(items.len() <= request.size);
        Page {
            total,
            number: request.number,
            available: total.div_ceil(request.size.max(1)),
            items,
        }
    }

    /// Maps each item of the page, keeping the pagination fields.
    pub fn map<U>(self, convert: impl FnMut(T) -> U) -> Page<U> {
        let items = self.items.into_iter().map(convert).collect();
        Page {
            total: self.total,
            number: self.number,
            available: self.available,
            items,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_count_matches_nacos() {
        let request = PageRequest::new(2, 4).expect("a page");
        assert_eq!(request.offset(), 4);
        assert_eq!(Page::new(request, 10, vec![1, 2, 3, 4]).available, 3);
        assert_eq!(Page::<u8>::new(request, 0, vec![]).available, 0);
        assert_eq!(PageRequest::new(0, 1), None);
        assert_eq!(PageRequest::new(1, 0), None);
        assert_eq!(
            PageRequest {
                number: usize::MAX,
                size: usize::MAX
            }
            .offset(),
            usize::MAX
        );
    }
}

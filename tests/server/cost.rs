//! Operations whose cost must follow their job. No test here measures time; `tests/suites/heavy-requests` does.

mod bulk;
mod heavy_requests;

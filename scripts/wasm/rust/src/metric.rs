//! Metrics of the module, which the broker exports like its own. A mistake, such as an invalid name or a wrong number of
//! labels, fails the call.
//!
//! Declare them in the export `lunemq_init`. A metric exists once, however often and in however many instances it is
//! declared.

use crate::answer::{borrowed, cell};

#[link(wasm_import_module = "lunemq")]
unsafe extern "C" {
    fn metric_declare(spec: *const u64) -> u32;
    fn metric_add(handle: u32, amount: f64, labels: *const u64, count: usize) -> i32;
    fn metric_set(handle: u32, value: f64, labels: *const u64, count: usize) -> i32;
    fn metric_observe(handle: u32, value: f64, labels: *const u64, count: usize) -> i32;
    fn metric_remove(handle: u32, labels: *const u64, count: usize) -> i32;
}

/// The description of a metric. Only the name is required, and the buckets of a histogram.
#[derive(Clone, Copy, Debug, Default)]
pub struct Spec<'a> {
    pub name: &'a str,
    pub help: &'a str,
    pub unit: &'a str,
    /// The names of up to 8 labels.
    pub labels: &'a [&'a str],
    /// The ascending upper bounds of a histogram.
    pub buckets: &'a [f64],
    /// Seconds without an update after which a series is removed.
    pub expire: Option<u32>,
    /// The maximum number of series.
    pub max_series: Option<u32>,
    /// Decimal places in the integers of SNMP.
    pub decimals: Option<u32>,
}

/// A counter, a gauge or a histogram. Its methods take a value for each label, and return false if the update was dropped.
#[derive(Clone, Copy, Debug)]
pub struct Metric(u32);

fn texts(list: &[&str]) -> Vec<u64> {
    list.iter().map(|text| borrowed(text.as_bytes())).collect()
}

// SAFETY of the calls below: the broker only reads, and only during the call.
impl Metric {
    pub fn counter(spec: Spec) -> Metric {
        Metric::declare(0, spec)
    }

    pub fn gauge(spec: Spec) -> Metric {
        Metric::declare(1, spec)
    }

    pub fn histogram(spec: Spec) -> Metric {
        Metric::declare(2, spec)
    }

    fn declare(kind: usize, spec: Spec) -> Metric {
        fn given<T>(slice: &[T]) -> u64 {
            if slice.is_empty() { 0 } else { borrowed(slice) }
        }
        let number = |n: Option<u32>| n.map_or(0, |n| cell(n as usize, 1));
        let labels = texts(spec.labels);
        let record = [
            cell(kind, 1),
            given(spec.name.as_bytes()),
            given(spec.help.as_bytes()),
            given(spec.unit.as_bytes()),
            given(&labels),
            given(spec.buckets),
            number(spec.expire),
            number(spec.max_series),
            number(spec.decimals),
        ];
        Metric(unsafe { metric_declare(record.as_ptr()) })
    }

    /// Adds to a counter or a gauge.
    pub fn add(self, amount: f64, labels: &[&str]) -> bool {
        unsafe { metric_add(self.0, amount, texts(labels).as_ptr(), labels.len()) != 0 }
    }

    /// Sets a gauge.
    pub fn set(self, value: f64, labels: &[&str]) -> bool {
        unsafe { metric_set(self.0, value, texts(labels).as_ptr(), labels.len()) != 0 }
    }

    /// Adds a value to a histogram.
    pub fn observe(self, value: f64, labels: &[&str]) -> bool {
        unsafe { metric_observe(self.0, value, texts(labels).as_ptr(), labels.len()) != 0 }
    }

    /// Removes a series. Returns false if it did not exist.
    pub fn remove(self, labels: &[&str]) -> bool {
        unsafe { metric_remove(self.0, texts(labels).as_ptr(), labels.len()) != 0 }
    }
}

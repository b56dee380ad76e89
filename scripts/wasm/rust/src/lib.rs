//! The kit for writing LuneMQ plugins in Rust. They run inside the broker, in WebAssembly.
//!
//! A hook is a function that is exported under the name of the hook:
//!
//! ```ignore
//! use lunemq::{Answer, AuthOnPublish};
//!
//! #[unsafe(no_mangle)]
//! pub extern "C" fn auth_on_publish(m: &AuthOnPublish) -> Answer {
//!     if m.topic.as_str().starts_with("forbidden/") { Answer::REFUSE } else { Answer::NEXT }
//! }
//! ```
//!
//! The crate needs `crate-type = ["cdylib"]`, and is built with
//! `cargo build --release --target wasm32-unknown-unknown`. A panic fails the call, and the log of the broker has its
//! message and line. lunemq-wasm(7) describes hooks, limits and errors.

#[cfg(not(target_arch = "wasm32"))]
compile_error!("build with --target wasm32-unknown-unknown or wasm32-wasip1");

pub mod alarm;
mod answer;
mod arguments;
mod hooks;
pub mod metric;
pub mod timer;

pub use answer::{Answer, Encode};
pub use arguments::{Boolean, Bytes, List, Number, Object, Text};
pub use hooks::*;

use std::cell::RefCell;

#[link(wasm_import_module = "wasi_snapshot_preview1")]
unsafe extern "C" {
    fn fd_write(fd: u32, texts: *const u64, count: usize, written: *mut usize) -> i32;
    fn clock_time_get(clock: u32, precision: u64, nanoseconds: *mut u64) -> i32;
    fn random_get(to: *mut u8, length: usize) -> i32;
}

/// Writes a line to the log of the broker.
pub fn log(line: &str) {
    let texts = [answer::borrowed(line.as_bytes()), answer::borrowed(b"\n")];
    // SAFETY: the broker reads the two texts and writes one number.
    unsafe { fd_write(1, texts.as_ptr(), texts.len(), &mut 0) };
}

/// Returns the time since 1970, with a resolution of a millisecond. `SystemTime::now` panics on wasm32-unknown-unknown.
pub fn now() -> std::time::Duration {
    let mut nanoseconds = 0;
    // SAFETY: the broker writes one number.
    unsafe { clock_time_get(0, 0, &mut nanoseconds) };
    std::time::Duration::from_nanos(nanoseconds)
}

/// Fills a slice with cryptographically secure random bytes.
pub fn random(bytes: &mut [u8]) {
    // SAFETY: the broker writes within the slice.
    let status = unsafe { random_get(bytes.as_mut_ptr(), bytes.len()) };
    assert_eq!(status, 0, "the broker has returned no random bytes");
}

/// Declares the topic filters of the module. Its hooks are only called for messages that match one of them.
///
/// ```ignore
/// lunemq::topic_filters!("plant/+/temp", "alerts/#");
/// ```
#[macro_export]
macro_rules! topic_filters {
    ($($filter:literal),+ $(,)?) => {
        #[unsafe(no_mangle)]
        pub extern "C" fn lunemq_topic_filters() -> *const *const u8 {
            const LIST: &[*const u8] = &[$(concat!($filter, "\0").as_ptr(),)+ ::core::ptr::null()];
            LIST.as_ptr()
        }
    };
}

/// Declares how many instances the module has, each with its own memory. With 1, calls run one after another and share
/// their state.
#[macro_export]
macro_rules! instances {
    ($count:expr) => {
        #[unsafe(no_mangle)]
        pub extern "C" fn lunemq_instances() -> u32 {
            $count
        }
    };
}

/// The broker calls this first in each instance.
#[unsafe(no_mangle)]
extern "C" fn lunemq_abi() -> u32 {
    std::panic::set_hook(Box::new(|info| {
        let payload = info.payload();
        let text = payload.downcast_ref::<&str>().copied().or(payload.downcast_ref::<String>().map(String::as_str));
        let at = info.location().map(|at| format!("{}:{}: ", at.file(), at.line()));
        log(&format!("panic: {}{}", at.unwrap_or_default(), text.unwrap_or_default()));
    }));
    hooks::VERSION
}

thread_local! {
    /// Holds the arguments of the current call.
    static BUFFER: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

#[unsafe(no_mangle)]
extern "C" fn lunemq_buffer(size: usize) -> *mut u64 {
    BUFFER.with_borrow_mut(|buffer| {
        *buffer = Vec::new(); // frees the old one first
        *buffer = vec![0; size.div_ceil(8)];
        buffer.as_mut_ptr()
    })
}

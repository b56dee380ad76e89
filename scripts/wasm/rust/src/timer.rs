//! Timers. One that is started in the export `lunemq_init` exists once, however many instances there are.

use std::time::Duration;

#[link(wasm_import_module = "lunemq")]
unsafe extern "C" {
    safe fn timer_start(milliseconds: i64, flags: u32, callback: u64) -> i64;
    safe fn timer_cancel(id: i64) -> i32;
}

/// A timer that was started. Dropping it does not cancel it.
#[derive(Clone, Copy, Debug)]
pub struct Timer(i64);

/// How a timer runs.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Call it again after each interval.
    pub repeat: bool,
    /// Call it on only one node of a cluster.
    pub singleton: bool,
    /// The argument of the callback.
    pub argument: u32,
}

/// Calls a function once, after a delay. Returns `None` if the module has `script.max_timers` timers.
pub fn after(delay: Duration, callback: fn(u32)) -> Option<Timer> {
    start(delay, Options::default(), callback)
}

/// Calls a function at an interval. Returns `None` if the module has `script.max_timers` timers.
pub fn every(interval: Duration, callback: fn(u32)) -> Option<Timer> {
    start(interval, Options { repeat: true, ..Options::default() }, callback)
}

/// Starts a timer. The callback cannot be a closure with captures, because a failed call resets the module's memory.
pub fn start(interval: Duration, options: Options, callback: fn(u32)) -> Option<Timer> {
    let milliseconds = interval.as_millis().try_into().unwrap_or(i64::MAX);
    let flags = options.repeat as u32 | (options.singleton as u32) << 1;
    let id = timer_start(milliseconds, flags, crate::answer::cell(callback as usize, options.argument as usize));
    (id != 0).then_some(Timer(id))
}

impl Timer {
    /// Stops the timer. Returns false if it was not pending.
    pub fn cancel(self) -> bool {
        timer_cancel(self.0) != 0
    }
}

#[unsafe(no_mangle)]
extern "C" fn lunemq_timer(callback: u64) {
    // SAFETY: the broker passes the value that start has given it.
    let function = unsafe { std::mem::transmute::<usize, fn(u32)>(callback as u32 as usize) };
    function((callback >> 32) as u32);
}

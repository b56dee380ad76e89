//! The answers of deciding hooks.

use std::cell::RefCell;

/// The answer of a deciding hook.
#[repr(transparent)]
#[must_use]
pub struct Answer(u64);

impl Answer {
    /// The next script or plugin decides.
    pub const NEXT: Answer = Answer(0);
    /// Granted: later scripts and plugins, such as the password check or the ACL, are skipped.
    pub const ACCEPT: Answer = Answer(1);
    /// Refused.
    pub const REFUSE: Answer = Answer(2);

    /// Changes the request and passes it on, with the modifiers of the hook, such as [`crate::AuthOnPublishModifiers`].
    /// The password check and the ACL still decide, on the request as the client sent it. Fields that are `None` change
    /// nothing. Only the last answer that a call creates may be returned.
    pub fn next_with(modifiers: &impl Encode) -> Answer {
        Answer::NEXT.with(modifiers)
    }

    /// Grants the request like [`Answer::ACCEPT`], with modifiers. Only a grant can change the user name, client identifier,
    /// mountpoint or roles. Only the last answer that a call creates may be returned.
    pub fn accept_with(modifiers: &impl Encode) -> Answer {
        Answer::ACCEPT.with(modifiers)
    }

    /// Refuses with the reason code in a refusal of the hook, such as [`crate::AuthOnPublishRefusal`]. Only the last answer
    /// that a call creates may be returned.
    pub fn refuse_with(refusal: &impl Encode) -> Answer {
        Answer::REFUSE.with(refusal)
    }

    fn with(self, record: &impl Encode) -> Answer {
        KEPT.with_borrow_mut(Kept::clear);
        Answer(self.0 | (Cells::of([record]).keep() as u64) << 32)
    }
}

/// What the last answer refers to. The broker reads it after the hook has returned.
struct Kept {
    records: Vec<Vec<u64>>,
    texts: Vec<Vec<u8>>,
}

impl Kept {
    fn clear(&mut self) {
        self.records.clear();
        self.texts.clear();
    }
}

thread_local! {
    static KEPT: RefCell<Kept> = const { RefCell::new(Kept { records: Vec::new(), texts: Vec::new() }) };
}

/// The modifiers or the refusal of a hook, or a part of them.
pub trait Encode {
    #[doc(hidden)]
    fn encode(&self, cells: &mut Cells);
}

impl Encode for String {
    fn encode(&self, cells: &mut Cells) {
        cells.bytes(&Some(self));
    }
}

/// Returns a cell: an address or a value in its lower half, and a length or 1 in its upper half.
pub(crate) fn cell(first: usize, second: usize) -> u64 {
    first as u64 | (second as u64) << 32
}

/// Returns the cell of a slice, which must outlive it.
pub(crate) fn borrowed<T>(slice: &[T]) -> u64 {
    cell(slice.as_ptr() as usize, slice.len())
}

/// Encoded records.
#[doc(hidden)]
pub struct Cells(Vec<u64>);

impl Cells {
    fn of<'a, T: Encode + 'a>(records: impl IntoIterator<Item = &'a T>) -> Cells {
        let mut cells = Cells(Vec::new());
        records.into_iter().for_each(|record| record.encode(&mut cells));
        cells
    }

    /// Returns the address of the cells, which is never 0.
    fn keep(self) -> usize {
        let at = self.0.as_ptr() as usize;
        KEPT.with_borrow_mut(|kept| kept.records.push(self.0));
        at
    }

    pub(crate) fn bytes(&mut self, value: &Option<impl AsRef<[u8]>>) {
        self.0.push(value.as_ref().map_or(0, |bytes| {
            let copy = bytes.as_ref().to_vec();
            let cell = borrowed(&copy);
            KEPT.with_borrow_mut(|kept| kept.texts.push(copy));
            cell
        }));
    }

    pub(crate) fn number(&mut self, value: &Option<impl Into<u32> + Copy>) {
        self.0.push(value.map_or(0, |n| cell(n.into() as usize, 1)));
    }

    pub(crate) fn signed(&mut self, value: &Option<i32>) {
        self.number(&value.map(|n| n as u32));
    }

    pub(crate) fn object(&mut self, value: &Option<impl Encode>) {
        self.0.push(value.as_ref().map_or(0, |record| cell(Cells::of([record]).keep(), 1)));
    }

    pub(crate) fn list(&mut self, value: &Option<Vec<impl Encode>>) {
        self.0.push(value.as_ref().map_or(0, |entries| cell(Cells::of(entries).keep(), entries.len())));
    }
}

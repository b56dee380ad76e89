//! The fields of arguments. They point into the broker's buffer, which is valid until the hook returns. A hook gets them
//! only by reference, so the compiler rejects code that keeps them longer.

/// Any bytes, such as a payload.
#[repr(C)]
pub struct Bytes(List<u8>);

impl Bytes {
    /// Returns the bytes, or `None` if there is no value.
    pub fn get(&self) -> Option<&[u8]> {
        (!self.0.at.is_null()).then(|| self.as_bytes())
    }

    /// Returns the bytes, which are empty if there is no value.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the bytes as a string, or `None` if there is no value or it is not UTF-8.
    pub fn to_str(&self) -> Option<&str> {
        std::str::from_utf8(self.get()?).ok()
    }
}

/// A string, such as a topic name.
#[repr(C)]
pub struct Text(Bytes);

impl Text {
    /// Returns the string, or `None` if there is no value.
    pub fn get(&self) -> Option<&str> {
        self.0.to_str()
    }

    /// Returns the string, which is empty if there is no value.
    pub fn as_str(&self) -> &str {
        self.get().unwrap_or_default()
    }
}

/// An integer.
#[repr(C)]
pub struct Number {
    value: u32,
    given: u32,
}

impl Number {
    /// Returns the number, or `None` if there is no value.
    pub fn get(&self) -> Option<u32> {
        (self.given != 0).then_some(self.value)
    }

    /// Returns the number, which is 0 if there is no value.
    pub fn value(&self) -> u32 {
        self.value
    }
}

/// A flag.
#[repr(C)]
pub struct Boolean(Number);

impl Boolean {
    /// Returns the flag, or `None` if there is no value.
    pub fn get(&self) -> Option<bool> {
        self.0.get().map(|n| n != 0)
    }

    /// Returns the flag, which is false if there is no value.
    pub fn value(&self) -> bool {
        self.0.value != 0
    }
}

/// An argument that has fields.
#[repr(C)]
pub struct Object<T> {
    at: *const T,
    given: u32,
}

impl<T> Object<T> {
    /// Returns the fields, or `None` if there is no value.
    pub fn get(&self) -> Option<&T> {
        // SAFETY: the broker has written a record of this type there, or 0.
        unsafe { self.at.as_ref() }
    }
}

/// A list. It dereferences to a slice, which is empty if there is no value.
#[repr(C)]
pub struct List<T> {
    at: *const T,
    length: usize,
}

impl<T> std::ops::Deref for List<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        if self.at.is_null() {
            return &[];
        }
        // SAFETY: the broker has written that many entries there.
        unsafe { std::slice::from_raw_parts(self.at, self.length) }
    }
}

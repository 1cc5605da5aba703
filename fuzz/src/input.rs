//! Derives decisions and values from the bytes of a fuzz input.

/// The unread bytes of an input. Past the end, all values are zero. So a truncated input has the same meaning as one
/// padded with zeros.
#[derive(Clone, Debug)]
pub struct FuzzInput<'a> {
    rest: &'a [u8],
}

impl<'a> FuzzInput<'a> {
    /// Creates a reader positioned at the start of `data`.
    pub fn new(data: &'a [u8]) -> FuzzInput<'a> {
        FuzzInput { rest: data }
    }

    /// True if all bytes have been read.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// The unread bytes.
    pub fn remaining_bytes(&self) -> &'a [u8] {
        self.rest
    }

    fn read_array<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        let (taken, rest) = self.rest.split_at(self.rest.len().min(N));
        bytes[..taken.len()].copy_from_slice(taken);
        self.rest = rest;
        bytes
    }

    /// Reads one byte.
    pub fn read_u8(&mut self) -> u8 {
        u8::from_le_bytes(self.read_array())
    }

    /// Reads two bytes. All numbers are little-endian.
    pub fn read_u16(&mut self) -> u16 {
        u16::from_le_bytes(self.read_array())
    }

    /// Reads four bytes.
    pub fn read_u32(&mut self) -> u32 {
        u32::from_le_bytes(self.read_array())
    }

    /// Reads eight bytes.
    pub fn read_u64(&mut self) -> u64 {
        u64::from_le_bytes(self.read_array())
    }

    /// Reads sixteen bytes.
    pub fn read_u128(&mut self) -> u128 {
        u128::from_le_bytes(self.read_array())
    }

    /// Reads a byte, and returns true if it is odd.
    pub fn read_bool(&mut self) -> bool {
        self.read_u8() & 1 == 1
    }

    /// Returns true with a probability of about 1 in `n`. Always false after the end of the input.
    pub fn chance_one_in(&mut self, n: u8) -> bool {
        self.read_u8() % n == n - 1
    }

    /// Returns a number below `bound`, which must not be 0.
    pub fn number_below(&mut self, bound: usize) -> usize {
        match bound {
            0..=0x100 => usize::from(self.read_u8()) % bound,
            0x101..=0x1_0000 => usize::from(self.read_u16()) % bound,
            _ => self.read_u32() as usize % bound,
        }
    }

    /// Returns a number that is usually small, but can have any value.
    pub fn read_mostly_small_number(&mut self) -> u64 {
        match self.read_u8() {
            0xff => self.read_u64(),
            0xfe => u64::MAX / 2 + u64::from(self.read_u8()) - 2,
            0xfd => u64::MAX - u64::from(self.read_u8()),
            small => u64::from(small),
        }
    }

    /// Reads up to `length` bytes.
    pub fn read_bytes(&mut self, length: usize) -> &'a [u8] {
        let (taken, rest) = self.rest.split_at(self.rest.len().min(length));
        self.rest = rest;
        taken
    }

    /// Reads a length byte and then this number of bytes, or fewer at the end of the input.
    pub fn length_prefixed_bytes(&mut self) -> &'a [u8] {
        let length = usize::from(self.read_u8());
        self.read_bytes(length)
    }

    /// Reads [`FuzzInput::length_prefixed_bytes`] as text. Invalid UTF-8 is replaced.
    pub fn read_string(&mut self) -> String {
        String::from_utf8_lossy(self.length_prefixed_bytes()).into_owned()
    }
}

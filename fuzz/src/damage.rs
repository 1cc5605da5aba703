//! Simulates disk errors: flipped bits, sectors that read as zeros, and truncated files.

use crate::input::FuzzInput;

/// Number of bytes that a disk writes as a unit.
pub const SECTOR_BYTES: usize = 512;

/// A single corruption of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileCorruption {
    /// A bit is flipped.
    Flip {
        /// Offset of the flipped bit in the file, in bits.
        bit: usize,
    },
    /// A sector reads as zeros.
    Zero {
        /// Index of the zeroed sector in the file.
        sector: usize,
    },
    /// The file is truncated.
    Truncate {
        /// Length of the file after truncation.
        length: usize,
    },
}

impl FileCorruption {
    /// Chooses a corruption for a file of `length` bytes from the input; `None` if the file is empty.
    pub fn from_input(input: &mut FuzzInput<'_>, length: usize) -> Option<FileCorruption> {
        if length == 0 {
            return None;
        }
        Some(match input.read_u8() % 4 {
            0 | 1 => FileCorruption::Flip {
                bit: input.number_below(length) * 8 + input.number_below(8),
            },
            2 => FileCorruption::Zero {
                sector: input.number_below(length.div_ceil(SECTOR_BYTES)),
            },
            _ => FileCorruption::Truncate {
                length: input.number_below(length),
            },
        })
    }

    /// Applies the corruption to `bytes`. Has no effect if its position is beyond the end of an already truncated file.
    pub fn apply(self, bytes: &mut Vec<u8>) {
        match self {
            FileCorruption::Flip { bit } => {
                if let Some(byte) = bytes.get_mut(bit / 8) {
                    *byte ^= 1 << (bit % 8);
                }
            }
            FileCorruption::Zero { sector } => {
                let start = (sector * SECTOR_BYTES).min(bytes.len());
                let end = (start + SECTOR_BYTES).min(bytes.len());
                bytes[start..end].fill(0);
            }
            FileCorruption::Truncate { length } => bytes.truncate(length),
        }
    }
}

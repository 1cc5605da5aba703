//! Simulates disk errors: flipped bits, sectors that read as zeros, and truncated files.

use crate::input::Input;

/// Number of bytes that a disk writes as a unit.
pub const SECTOR_BYTES: usize = 512;

/// A single corruption of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// A bit is flipped.
    Flip {
        /// Position of the bit.
        bit: usize,
    },
    /// A sector reads as zeros.
    Zero {
        /// Position of the sector.
        sector: usize,
    },
    /// The file is truncated.
    Cut {
        /// Length of the file after truncation.
        length: usize,
    },
}

impl Damage {
    /// Chooses a corruption for a file of `length` bytes from the input; `None` if the file is empty.
    pub fn choose(input: &mut Input<'_>, length: usize) -> Option<Damage> {
        if length == 0 {
            return None;
        }
        Some(match input.u8() % 4 {
            0 | 1 => Damage::Flip {
                bit: input.number_below(length) * 8 + input.number_below(8),
            },
            2 => Damage::Zero {
                sector: input.number_below(length.div_ceil(SECTOR_BYTES)),
            },
            _ => Damage::Cut {
                length: input.number_below(length),
            },
        })
    }

    /// Corrupts `bytes`. Has no effect if the position is past an earlier truncation.
    pub fn apply(self, bytes: &mut Vec<u8>) {
        match self {
            Damage::Flip { bit } => {
                if let Some(byte) = bytes.get_mut(bit / 8) {
                    *byte ^= 1 << (bit % 8);
                }
            }
            Damage::Zero { sector } => {
                let start = (sector * SECTOR_BYTES).min(bytes.len());
                let end = (start + SECTOR_BYTES).min(bytes.len());
                bytes[start..end].fill(0);
            }
            Damage::Cut { length } => bytes.truncate(length),
        }
    }
}

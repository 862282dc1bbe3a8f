//! The verdict of an audit of a line, and the reasons for it.

use std::fmt;

/// What an audit says about the order of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineVerdict {
    /// The order follows from a key and a list that were fixed before the beacon's value existed.
    Proven,
    /// Nothing is wrong, but a part of the proof is missing.
    NotProven,
    /// Two inputs of the audit cannot both be true.
    Contradicted,
}

/// A reason why the order of a line is not proven. As text, it is an explanation for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum LineFinding {
    /// The hash of the ordering key is not the commitment.
    WrongKey,
    /// The list does not have the published root or length.
    WrongList,
    /// The place shows a join before the end of the early list, and the list does not have it.
    JoinNotListed,
    /// The draw has used another value than that of the verifier.
    WrongValue,
    /// The source is known, and publishes the announced round at another time.
    WrongRoundTime,
    /// A saved state has another line, commitment, root, time of the root, beacon or draw.
    SavedStateDiffers,
    /// The line has not published its ordering key yet.
    NotDrawn,
    /// The line has announced no beacon.
    NoBeacon,
    /// The draw took place without the value of the beacon.
    NoValueUsed,
    /// The line has published its root when the value existed already.
    RootTooLate,
    /// The draw has used a value before the announced time of this value.
    ValueTooEarly,
    /// The verifier has given no value.
    ValueNotCompared,
    /// The verifier has no state with the root from before the value. So only the operator says
    /// that the key and the list were fixed in time.
    RootNotWitnessed,
    /// The verifier has no state from after the draw. So only the operator says that the room has
    /// used this value.
    DrawNotWitnessed,
    /// The audit does not know the schedule of the source, and the verifier has not checked it.
    UnknownSource,
    /// The saved state is from before the end of the early list, and has another beacon.
    BeaconChanged,
    /// A saved state announces a later end of the early list than the real one.
    ListClosedEarly,
    /// The place belongs to another line.
    OtherLine,
    /// The list does not contain the user, and the verifier has given no place.
    UserNotListed,
}

impl LineFinding {
    /// The name in JSON: that of the variant, in snake case.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// The verdict of an audit that has only this finding.
    pub fn verdict(self) -> LineVerdict {
        match self {
            Self::WrongKey
            | Self::WrongList
            | Self::JoinNotListed
            | Self::WrongValue
            | Self::WrongRoundTime
            | Self::SavedStateDiffers => LineVerdict::Contradicted,
            _ => LineVerdict::NotProven,
        }
    }
}

impl fmt::Display for LineFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::WrongKey => "The hash of the ordering key is not the published commitment.",
            Self::WrongList => {
                "The list of users does not have the published root. It was changed, or it is \
                incomplete."
            }
            Self::JoinNotListed => {
                "The place shows a join before the early list closed, but the list does not have \
                this join. Either the list or the place is false."
            }
            Self::WrongValue => "The draw has used another value than the one that you gave.",
            Self::WrongRoundTime => {
                "The source does not publish the announced round at the announced time."
            }
            Self::SavedStateDiffers => {
                "A saved state has another commitment, root, beacon or draw, or another time of \
                the root."
            }
            Self::NotDrawn => "This state is from before the draw, so it has no order yet.",
            Self::NoBeacon => {
                "The room has announced no beacon. The operator could have chosen the order."
            }
            Self::NoValueUsed => {
                "The operator did not pass in the value of the beacon before the start. The \
                operator could have chosen the order."
            }
            Self::RootTooLate => {
                "The room has published its root only after the value of the beacon existed."
            }
            Self::ValueTooEarly => {
                "The draw has used the value before its announced time. The value, this time or \
                the clock of the servers is wrong."
            }
            Self::ValueNotCompared => {
                "The value of the draw was not compared with the value at its source."
            }
            Self::RootNotWitnessed => {
                "Only the operator says that the key and the list were fixed before the value \
                existed."
            }
            Self::DrawNotWitnessed => "Only the file says that the room has used this value.",
            Self::UnknownSource => "This program does not know the source of the value.",
            Self::BeaconChanged => {
                "The operator has changed the beacon after you saved the state. Use a state that \
                you saved after the early list closed."
            }
            Self::ListClosedEarly => {
                "The early list has closed before the time that a saved state announces. The \
                operator could have kept users out of the draw."
            }
            Self::OtherLine => {
                "The place belongs to another drop, or to a draw that the operator has replaced."
            }
            Self::UserNotListed => {
                "The early list does not contain the user. To check a late or a missing join, \
                give the place. A cart that has missed its raffle has no place to prove."
            }
        })
    }
}

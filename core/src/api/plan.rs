//! A request handler returns a [`Plan`] to say whether the broker can answer the request at once, or must first ask the
//! controller.

use super::View;
use crate::controller::{AccessChange, ControllerRequest, Refusal};
use crate::security::{AccessEdit, DelegationToken};
use crate::sorted::SortedMap;

/// The result of a handler's `plan`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Plan<Response> {
    /// The controller decides. Its response goes to the handler's `respond`.
    Ask(ControllerRequest),
    /// The same, and `respond` finds the notes in its view. Without a request, the broker calls `respond` at once, as if the
    /// controller had changed nothing.
    AskNoting(Option<ControllerRequest>, Notes),
    /// The answer is known without the controller.
    Answer(Response),
}

/// The decisions of `plan` that `respond` can't repeat, because ACLs and clocks change while the controller works.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Notes {
    /// The items that this broker has refused, by their place in the request.
    pub refused: SortedMap<usize, Refusal>,
    /// The delegation token after the change.
    pub token: Option<DelegationToken>,
}

impl Notes {
    /// Separates the items that go to the controller from the refused ones.
    pub(super) fn sort_out<T>(items: impl Iterator<Item = Result<T, Refusal>>) -> (Vec<T>, Notes) {
        let mut notes = Notes::default();
        let rest =
            items.enumerate().filter_map(|(place, item)| item.map_err(|refusal| notes.refused.insert(place, refusal)).ok());
        (rest.collect(), notes)
    }
}

impl<Response> Plan<Response> {
    /// Asks the controller about the items that this broker has not refused.
    pub(super) fn for_rest<T>(rest: Vec<T>, notes: Notes, ask: impl FnOnce(Vec<T>) -> ControllerRequest) -> Plan<Response> {
        if notes.refused.is_empty() {
            Plan::Ask(ask(rest))
        } else {
            Plan::AskNoting((!rest.is_empty()).then(|| ask(rest)), notes)
        }
    }

    /// Asks the controller for the edits of all items that are not refused.
    pub(super) fn edit_access(items: impl Iterator<Item = Result<Vec<AccessEdit>, Refusal>>) -> Plan<Response> {
        let (edits, notes) = Notes::sort_out(items);
        let change = AccessChange { edits: edits.into_iter().flatten().collect(), ..AccessChange::default() };
        Plan::AskNoting((!change.edits.is_empty()).then_some(ControllerRequest::EditAccess(change)), notes)
    }
}

impl<'a> View<'a> {
    /// Why `plan` has refused the item at this place of the request.
    #[must_use]
    pub fn refused(&self, place: usize) -> Option<&'a Refusal> {
        self.notes?.refused.get(&place)
    }

    /// The items that `plan` has refused, each with the reason.
    pub fn refused_of<'b, T>(&self, items: &'b [T]) -> impl Iterator<Item = (&'b T, &'a Refusal)> + use<'a, 'b, T> {
        self.notes.into_iter().flat_map(|notes| &notes.refused).filter_map(|(place, refusal)| Some((items.get(*place)?, refusal)))
    }

    /// The other items.
    pub fn passed_of<'b, T>(&self, items: &'b [T]) -> impl Iterator<Item = &'b T> {
        items.iter().enumerate().filter(|(place, _)| self.refused(*place).is_none()).map(|(_, item)| item)
    }
}

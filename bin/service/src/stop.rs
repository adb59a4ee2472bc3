//! Tells the process of a server when to stop.

use ottla_system::signals;
use std::sync::mpsc::{Receiver, channel};
use std::{io, thread};

/// Gets a message at the first signal, and with `stop_with_parent` also when standard input closes.
pub fn requests(stop_with_parent: bool) -> Result<Receiver<()>, String> {
    let (signals, (stop, stopped)) = (signals::watch()?, channel());
    if stop_with_parent {
        let stop = stop.clone();
        thread::spawn(move || {
            drop(io::copy(&mut io::stdin(), &mut io::sink()));
            stop.send(())
        });
    }
    thread::spawn(move || {
        let _ = signals.recv().map(|_| stop.send(()));
        // The second signal ends the server at once, which loses nothing.
        if let Ok(second) = signals.recv() {
            std::process::exit(second.exit_code().into());
        }
    });
    Ok(stopped)
}

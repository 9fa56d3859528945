//! Formats an error with its chain of causes.

use std::error::Error;
use std::iter::successors;

/// Returns the messages of an error and its causes, with the root cause last. A cause is omitted if
/// an earlier message already contains it. Kubernetes API errors are reduced to their message.
pub fn of(error: &(dyn Error + 'static)) -> Vec<String> {
    let mut messages: Vec<String> = vec![];
    for cause in successors(Some(error), |cause: &&(dyn Error + 'static)| {
        (*cause).source()
    }) {
        if let Some(api_message) = api_message(cause) {
            // The source of an API error only repeats the same response.
            messages.push(api_message);
            break;
        }
        let message = without_api_error(cause);
        // The HTTP client names its layers, which mean nothing to a user.
        let message = message
            .replace("ServiceError: ", "")
            .replace("client error (Connect)", "cannot connect");
        if !messages.iter().any(|before| before.contains(&message)) {
            messages.push(message);
        }
    }
    messages
}

/// Returns the messages of [`of`] on one line.
pub fn chain(error: &(dyn Error + 'static)) -> String {
    of(error).join(": ")
}

/// Returns an error's message without the verbose Kubernetes API error that some errors append.
fn without_api_error(error: &(dyn Error + 'static)) -> String {
    let message = error.to_string();
    let repeated = error.source().filter(|cause| api_message(*cause).is_some());
    let own = repeated.and_then(|cause| message.strip_suffix(&cause.to_string()));
    match own {
        Some(own) => own.trim_end_matches([':', ' ']).to_owned(),
        None => message,
    }
}

/// Returns the API server's message if `error` is a Kubernetes API error.
fn api_message(error: &(dyn Error + 'static)) -> Option<String> {
    match error.downcast_ref()? {
        kube::Error::Api(status) if status.message.is_empty() => Some(format!(
            "the API server responded with {} {}",
            status.code, status.reason
        )),
        kube::Error::Api(status) => Some(status.message.clone()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kube::core::Status;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot read the Machines")]
    struct Reading(#[source] kube::Error);

    fn forbidden(message: &str) -> Reading {
        let status = Status {
            code: 403,
            reason: "Forbidden".to_owned(),
            message: message.to_owned(),
            ..Status::default()
        };
        Reading(kube::Error::Api(Box::new(status)))
    }

    #[test]
    fn an_api_error_is_reduced_to_its_message() {
        assert_eq!(
            chain(&forbidden("you may not")),
            "cannot read the Machines: you may not"
        );
        assert_eq!(
            chain(&forbidden("")),
            "cannot read the Machines: the API server responded with 403 Forbidden"
        );
    }

    #[test]
    fn an_api_error_embedded_in_another_message_is_reduced_too() {
        let error = kube::runtime::watcher::Error::InitialListFailed(forbidden("you may not").0);
        assert_eq!(
            chain(&error),
            "failed to perform initial object list: you may not"
        );
    }

    #[test]
    fn a_repeated_cause_is_omitted() {
        let refused = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        let error = Reading(kube::Error::Service(Box::new(refused)));
        assert_eq!(
            of(&error),
            ["cannot read the Machines", "connection refused"]
        );
    }
}

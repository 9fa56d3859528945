//! Replacement of an object or of its status (PUT).

use http::StatusCode;

use crate::codec;
use crate::managed_fields::Writer;
use crate::request::options::WriteOptions;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::Status;

use super::write::{self, Attempts, Update, WriteError, Written};
use super::{create, decode, escalation, system_fields};

/// Replaces an object, or a part of it.
pub(super) async fn update(
    scope: &Scope<'_>,
    name: &str,
    subresource: Option<&str>,
) -> Result<Answer, Status> {
    let kind = &scope.kind;
    let options = WriteOptions::read(&scope.request.query, "UpdateOptions")?;
    let object = decode::body(kind, scope.request, options.field_validation)?;
    check_name(
        name,
        object["metadata"]["name"].as_str().unwrap_or_default(),
    )?;
    create::check_namespace(kind, scope.namespace(), &object)?;
    let agent = scope.request.default_manager();
    let writer = Writer {
        manager: options.field_manager.as_deref().unwrap_or(&agent),
        subresource,
    };
    let answer = |code, written: Written| {
        scope.request.warnings.extend(written.warnings);
        Answer::Object {
            code,
            kind: kind.clone(),
            value: written.object,
        }
    };
    let key = scope.key(name);
    let mut attempts = Attempts::default();
    loop {
        let attempt = async {
            let stored = scope.api.storage.get(&key).await?;
            let Some(stored) = stored else {
                if !kind.behaviour.creates_on_update || subresource.is_some() {
                    return Err(Status::not_found(kind.resource_name(), name).into());
                }
                system_fields::check_uid(kind, name, "", &object)?;
                create::authorize(scope, name)?;
                create::admit(scope, name).await?;
                escalation::check(scope, None, &object)?;
                let (namespace, dry_run) = (scope.namespace(), options.dry_run);
                let writer = Some(writer.clone());
                let created =
                    write::create(scope.api, kind, namespace, object.clone(), writer, dry_run)
                        .await?;
                return Ok(answer(StatusCode::CREATED, created));
            };
            let old = codec::decode(kind, &stored)?;
            escalation::check(scope, Some(&old), &object)?;
            let wanted = Update {
                kind,
                stored: &stored,
                old: &old,
                new: object.clone(),
                subresource,
                uid_is_precondition: true,
                writer: Some(writer.clone()),
                dry_run: options.dry_run,
            };
            let updated = write::update(scope.api, wanted).await?;
            Ok::<_, WriteError>(answer(StatusCode::OK, updated))
        };
        if let Some(done) = attempts.settle(kind, name, attempt.await)? {
            return Ok(done);
        }
    }
}

/// The name of the body is that of the path.
///
/// # Errors
/// 400 if it is missing or another one.
pub(super) fn check_name(name: &str, given: &str) -> Result<(), Status> {
    if given == name {
        return Ok(());
    }
    Err(Status::bad_request(match given {
        "" => format!(
            "the name of the object ({name} based on URL) was undeterminable: name must be provided"
        ),
        given => {
            format!("the name of the object ({given}) does not match the name on the URL ({name})")
        }
    }))
}

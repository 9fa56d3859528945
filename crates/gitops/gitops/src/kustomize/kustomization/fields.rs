//! Fields and types of a kustomization. kustomize refuses everything else.

/// The type of a field.
pub(super) enum Form {
    Text,
    Flag,
    Number,
    /// A mapping of strings with free keys.
    Texts,
    List(&'static Form),
    Fields(Fields),
    /// An unsupported field, which is not validated.
    Anything,
}

type Fields = &'static [(&'static str, Form)];

use Form::{Anything, Flag, List, Number, Text, Texts};

const LIST_OF_TEXTS: Form = List(&Text);

/// The fields of a kustomization.
pub(super) const KUSTOMIZATION: Fields = &[
    ("apiVersion", Text),
    ("kind", Text),
    (
        "metadata",
        Form::Fields(&[
            ("name", Text),
            ("namespace", Text),
            ("labels", Texts),
            ("annotations", Texts),
        ]),
    ),
    ("resources", LIST_OF_TEXTS),
    ("bases", LIST_OF_TEXTS),
    ("components", LIST_OF_TEXTS),
    ("namespace", Text),
    ("namePrefix", Text),
    ("nameSuffix", Text),
    ("patches", List(&PATCH)),
    ("patchesStrategicMerge", LIST_OF_TEXTS),
    ("patchesJson6902", List(&PATCH)),
    ("configMapGenerator", List(&Form::Fields(CONFIG_MAP))),
    ("secretGenerator", List(&Form::Fields(SECRET))),
    ("generatorOptions", GENERATOR_OPTIONS),
    ("configurations", LIST_OF_TEXTS),
    (
        "labels",
        List(&Form::Fields(&[
            ("pairs", Texts),
            ("includeSelectors", Flag),
            ("includeTemplates", Flag),
            ("fields", List(&FIELD)),
        ])),
    ),
    ("commonLabels", Texts),
    ("commonAnnotations", Texts),
    ("images", List(&IMAGE)),
    ("imageTags", List(&IMAGE)),
    (
        "replicas",
        List(&Form::Fields(&[("name", Text), ("count", Number)])),
    ),
    ("replacements", List(&REPLACEMENT)),
    (
        "sortOptions",
        Form::Fields(&[
            ("order", Text),
            (
                "legacySortOptions",
                Form::Fields(&[("orderFirst", LIST_OF_TEXTS), ("orderLast", LIST_OF_TEXTS)]),
            ),
        ]),
    ),
    ("vars", List(&VAR)),
    ("transformers", LIST_OF_TEXTS),
    ("generators", Anything),
    ("helmCharts", Anything),
    ("helmChartInflationGenerator", Anything),
    ("helmGlobals", Anything),
    ("buildMetadata", Anything),
    ("openapi", Anything),
    ("validators", Anything),
    ("crds", Anything),
];

const VAR: Form = Form::Fields(&[
    ("name", Text),
    (
        "objref",
        Form::Fields(&[
            ("apiVersion", Text),
            ("group", Text),
            ("version", Text),
            ("kind", Text),
            ("name", Text),
            ("namespace", Text),
        ]),
    ),
    ("fieldref", Form::Fields(&[("fieldPath", Text)])),
]);

const SELECTOR: Form = Form::Fields(&[
    ("group", Text),
    ("version", Text),
    ("kind", Text),
    ("name", Text),
    ("namespace", Text),
    ("labelSelector", Text),
    ("annotationSelector", Text),
]);

const PATCH: Form = Form::Fields(&[
    ("path", Text),
    ("patch", Text),
    ("target", SELECTOR),
    (
        "options",
        Form::Fields(&[("allowNameChange", Flag), ("allowKindChange", Flag)]),
    ),
]);

const GENERATOR_OPTIONS: Form = Form::Fields(&[
    ("labels", Texts),
    ("annotations", Texts),
    ("disableNameSuffixHash", Flag),
    ("immutable", Flag),
]);

const CONFIG_MAP: Fields = &[
    ("namespace", Text),
    ("name", Text),
    ("behavior", Text),
    ("literals", LIST_OF_TEXTS),
    ("files", LIST_OF_TEXTS),
    ("envs", LIST_OF_TEXTS),
    ("env", Text),
    ("options", GENERATOR_OPTIONS),
];

const SECRET: Fields = &[
    ("namespace", Text),
    ("name", Text),
    ("behavior", Text),
    ("literals", LIST_OF_TEXTS),
    ("files", LIST_OF_TEXTS),
    ("envs", LIST_OF_TEXTS),
    ("env", Text),
    ("options", GENERATOR_OPTIONS),
    ("type", Text),
];

const FIELD: Form = Form::Fields(&[
    ("group", Text),
    ("version", Text),
    ("kind", Text),
    ("path", Text),
    ("create", Flag),
]);

const IMAGE: Form = Form::Fields(&[
    ("name", Text),
    ("newName", Text),
    ("tagSuffix", Text),
    ("newTag", Text),
    ("digest", Text),
]);

const FIELD_OPTIONS: Form = Form::Fields(&[
    ("delimiter", Text),
    ("index", Number),
    ("encoding", Text),
    ("create", Flag),
]);

const REPLACEMENT: Form = Form::Fields(&[
    ("path", Text),
    (
        "source",
        Form::Fields(&[
            ("group", Text),
            ("version", Text),
            ("kind", Text),
            ("name", Text),
            ("namespace", Text),
            ("fieldPath", Text),
            ("options", FIELD_OPTIONS),
        ]),
    ),
    ("sourceValue", Text),
    (
        "targets",
        List(&Form::Fields(&[
            ("select", SELECTOR),
            ("reject", List(&SELECTOR)),
            ("fieldPaths", LIST_OF_TEXTS),
            ("options", FIELD_OPTIONS),
        ])),
    ),
]);

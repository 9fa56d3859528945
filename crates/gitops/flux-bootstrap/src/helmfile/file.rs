//! One helmfile with its bases, checked for fields that are not understood. Pure.

use nico_gitops::kustomize::join;
use nico_gitops::load::Repository;
use nico_gitops::source::Location;
use nico_gitops::yaml::{Node, Value};

const TOP: &[&str] = &[
    "helmDefaults",
    "repositories",
    "releases",
    "bases",
    "templates",
    "defaultInherit",
];

/// Fields of `helmDefaults` and of releases. Namespaces are always made, and charts are applied on the client's
/// side, where nothing conflicts.
const MANNER: &[&str] = &[
    "wait",
    "waitForJobs",
    "atomic",
    "cleanupOnFail",
    "timeout",
    "plainHttp",
    "createNamespace",
    "forceConflicts",
];

/// Fields that must be false.
const OFF: &[&str] = &["force", "recreatePods", "verify", "devel"];

/// Fields that only concern `helmfile diff` and selectors.
const WITHOUT_EFFECT: &[&str] = &[
    "labels",
    "disableValidation",
    "disableValidationOnInstall",
    "diffArgs",
];

const RELEASE: &[&str] = &[
    "name",
    "namespace",
    "chart",
    "version",
    "values",
    "set",
    "needs",
    "inherit",
    "hooks",
    "installed",
];

/// With these the template makes `helmfile template` print CRDs.
const FOR_CRDS: &[&str] = &["args", "postRenderer", "postRendererArgs"];

/// Limit of bases in bases, and of templates that inherit.
const DEEPEST: usize = 16;

pub(super) struct File<'a> {
    pub repository: &'a Repository,
    pub folder: &'a str,
    /// True if only the CRDs of its charts are applied.
    pub is_for_crds: bool,
    /// Its bases and its own documents; later ones win.
    parts: Vec<&'a Node>,
}

/// A release: the defaults, the templates that it inherits, and itself.
pub(super) struct Layers<'a>(Vec<(&'a Node, Vec<&'a str>)>);

impl<'a> Layers<'a> {
    fn all(&self, key: &str) -> Vec<&'a Node> {
        let layers = self.0.iter().filter(|(_, except)| !except.contains(&key));
        layers
            .filter_map(|(layer, _)| layer.get(key))
            .filter(|it| !it.is_null())
            .collect()
    }

    /// The last layer that has a field wins.
    pub(super) fn get(&self, key: &str) -> Option<&'a Node> {
        self.all(key).pop()
    }

    /// Lists are joined.
    pub(super) fn list(&self, key: &str) -> Vec<&'a Node> {
        self.all(key).into_iter().flat_map(Node::items).collect()
    }
}

impl<'a> File<'a> {
    pub(super) fn read(repository: &'a Repository, path: &'a str) -> Result<Self, String> {
        let (folder, name) = path.rsplit_once('/').unwrap_or((".", path));
        let mut file = Self {
            repository,
            folder,
            is_for_crds: name.contains("crds"),
            parts: Vec::new(),
        };
        file.add(path, 0)?;
        Ok(file)
    }

    fn add(&mut self, path: &str, depth: usize) -> Result<(), String> {
        if path.ends_with(".gotmpl") {
            return Err(format!(
                "{path}: fully templated helmfiles are not supported"
            ));
        }
        let repository = self.repository;
        let file = repository
            .sources
            .find(path)
            .ok_or_else(|| format!("the file {path} does not exist"))?;
        if let Some(finding) = repository
            .findings
            .iter()
            .find(|it| it.location.file == file)
        {
            return Err(self.wrong(finding.location, &finding.message));
        }
        let roots = repository.documents_of(file).iter().map(|it| &it.root);
        for root in roots.filter(|root| !root.is_null()) {
            self.check(root, &[TOP])?;
            for base in root.items_of("bases") {
                let path = join(self.folder, self.text(base)?).filter(|_| depth < DEEPEST);
                let path = path.ok_or_else(|| {
                    self.wrong(
                        base.at,
                        "the base includes itself, or is outside the repository",
                    )
                })?;
                self.add(&path, depth + 1)?;
            }
            self.parts.push(root);
        }
        Ok(())
    }

    /// `FILE:LINE`.
    pub(super) fn place(&self, at: Location) -> String {
        let line = self.repository.sources.position(at).line;
        format!("{}:{line}", self.repository.path(at.file))
    }

    pub(super) fn wrong(&self, at: Location, problem: &str) -> String {
        format!("{}: {problem}", self.place(at))
    }

    pub(super) fn text(&self, node: &'a Node) -> Result<&'a str, String> {
        node.scalar_text()
            .ok_or_else(|| self.wrong(node.at, "expected a string"))
    }

    pub(super) fn flag(&self, node: Option<&Node>) -> Result<Option<bool>, String> {
        match node.map(|node| (node.at, &node.value)) {
            None => Ok(None),
            Some((_, Value::Bool(flag))) => Ok(Some(*flag)),
            Some((at, _)) => Err(self.wrong(at, "expected true or false")),
        }
    }

    /// Refuses anything but a mapping with these fields, and lists that are none.
    pub(super) fn check(&self, node: &Node, known: &[&[&str]]) -> Result<(), String> {
        const LISTS: &[&str] = &[
            "releases",
            "repositories",
            "bases",
            "values",
            "set",
            "needs",
            "inherit",
            "hooks",
            "args",
            "events",
            "except",
        ];
        if !matches!(node.value, Value::Mapping(_)) {
            return Err(self.wrong(node.at, "expected a mapping"));
        }
        for field in node.fields().iter().filter(|field| !field.node.is_null()) {
            let key = &*field.key;
            let is_known = known.iter().any(|keys| keys.contains(&key));
            if !is_known || OFF.contains(&key) && self.flag(Some(&field.node))? == Some(true) {
                return Err(self.wrong(field.key_at, &format!("`{key}` is not supported here")));
            }
            if LISTS.contains(&key) && !matches!(field.node.value, Value::Sequence(_)) {
                return Err(self.wrong(field.key_at, &format!("`{key}` must be a list")));
            }
        }
        Ok(())
    }

    pub(super) fn list(&self, key: &str) -> Vec<&'a Node> {
        self.parts
            .iter()
            .flat_map(|part| part.items_of(key))
            .collect()
    }

    pub(super) fn layers(&self, release: &'a Node) -> Result<Layers<'a>, String> {
        let mut layers = Layers(Vec::new());
        let defaults = self
            .parts
            .iter()
            .filter_map(|part| part.get("helmDefaults"));
        for defaults in defaults.filter(|it| !it.is_null()) {
            let for_crds = if self.is_for_crds { FOR_CRDS } else { &[] };
            self.check(defaults, &[MANNER, OFF, WITHOUT_EFFECT, for_crds])?;
            self.check_for_crds(defaults)?;
            layers.0.push((defaults, Vec::new()));
        }
        if let Some(names) = self
            .parts
            .iter()
            .rev()
            .find_map(|part| part.get("defaultInherit"))
        {
            let inherited = release.items_of("inherit");
            for name in names.items().iter().chain(names.text().map(|_| names)) {
                if !inherited
                    .iter()
                    .any(|it| it.text_of("template") == name.text())
                {
                    self.inherit(self.template(name)?, &[], &mut layers, 0)?;
                }
            }
        }
        self.inherit(release, &[], &mut layers, 0)?;
        Ok(layers)
    }

    fn check_for_crds(&self, defaults: &Node) -> Result<(), String> {
        let is_known = |it: &&Node| matches!(it.text(), Some("--include-crds" | "--no-hooks"));
        if let Some(argument) = defaults.items_of("args").iter().find(|it| !is_known(it)) {
            return Err(self.wrong(
                argument.at,
                "only --include-crds and --no-hooks are supported here",
            ));
        }
        let mut arguments = defaults
            .items_of("postRendererArgs")
            .iter()
            .filter_map(Node::text);
        match defaults.get("postRenderer") {
            Some(renderer)
                if !arguments
                    .any(|it| it.contains("select(.kind == \"CustomResourceDefinition\")")) =>
            {
                Err(self.wrong(
                    renderer.at,
                    "only a post-renderer that selects the CRDs is supported",
                ))
            }
            _ => Ok(()),
        }
    }

    fn template(&self, name: &'a Node) -> Result<&'a Node, String> {
        let text = self.text(name)?;
        let found = self
            .parts
            .iter()
            .rev()
            .find_map(|part| part.path(&["templates", text]));
        found.ok_or_else(|| self.wrong(name.at, &format!("the template {text:?} does not exist")))
    }

    fn inherit(
        &self,
        node: &'a Node,
        except: &[&'a str],
        layers: &mut Layers<'a>,
        depth: usize,
    ) -> Result<(), String> {
        if depth > DEEPEST {
            return Err(self.wrong(node.at, "the template inherits from itself"));
        }
        self.check(node, &[RELEASE, MANNER, OFF, WITHOUT_EFFECT])?;
        for entry in node.items_of("inherit") {
            self.check(entry, &[&["template", "except"]])?;
            let template = self.template(entry.get("template").unwrap_or(entry))?;
            let more = entry.items_of("except").iter().filter_map(Node::text);
            let except: Vec<&str> = except.iter().copied().chain(more).collect();
            self.inherit(template, &except, layers, depth + 1)?;
        }
        layers.0.push((node, except.to_vec()));
        Ok(())
    }
}

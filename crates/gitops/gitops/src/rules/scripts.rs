//! Objects that scripts, Terraform, playbooks and instructions in a repository create. Nothing of them is run.

use crate::kustomize::{Object, split_path};
use crate::load::Repository;

/// The ends of the names of files that may create objects.
const NAMES: [&str; 14] = [
    ".bash", ".bicep", ".j2", ".just", ".md", ".nix", ".ps1", ".py", ".sh", ".tf", ".tofu", ".ts",
    "justfile", "makefile",
];

/// Limit of files that are read.
const MAX_FILES: usize = 2_000;

/// Larger files are generated.
const MAX_BYTES: usize = 256 * 1024;

/// The lines of a declaration that may have the name of its object.
const DECLARATION_LINES: usize = 8;

/// The commands and declarations that create objects, in lower case.
#[derive(Debug)]
pub(super) struct Scripts(Vec<String>);

impl Scripts {
    pub(super) fn of(repository: &Repository) -> Self {
        let mut statements = Vec::new();
        let paths = repository.files_below("").into_iter();
        for path in paths
            .filter(|path| is_script(repository, path))
            .take(MAX_FILES)
        {
            let bytes = repository.bytes(&path).unwrap_or_default();
            if bytes.len() <= MAX_BYTES {
                let text = String::from_utf8_lossy(&bytes).to_lowercase();
                // The manifests in documentation are examples.
                statements.extend(statements_of(&text, !path.ends_with(".md")));
            }
        }
        Self(statements)
    }

    /// True if a statement has both the kind and the name.
    pub(super) fn create(&self, kind: &str, name: &str) -> bool {
        let kind = kind.to_lowercase();
        let short = match &*kind {
            "namespace" => "create ns ",
            "configmap" => "create cm ",
            "gitrepository" => "create source git ",
            "helmrepository" => "create source helm ",
            "ocirepository" => "create source oci ",
            _ => &format!("create {kind} "),
        };
        let forms = [
            short.to_owned(),
            format!("create {kind} "),
            format!("create-{kind}"),
            format!("kubernetes{kind}"),
            format!("kind: {kind}"),
            format!("kind = {kind}"),
        ];
        self.naming(name).any(|statement| {
            let plain = statement.replace(['_', '"', '\''], "");
            forms.iter().any(|form| plain.contains(form))
        })
    }

    /// True if a statement installs this chart.
    pub(super) fn install(&self, chart: &str) -> bool {
        self.naming(chart)
            .any(|statement| is_installation(statement))
    }

    fn naming<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a String> {
        let is_separator = |letter: char| !letter.is_alphanumeric() && !"-._".contains(letter);
        self.0.iter().filter(move |statement| {
            statement.contains(name) && statement.split(is_separator).any(|word| word == name)
        })
    }
}

/// True for the installation of a chart by Helm, Terraform or Ansible.
fn is_installation(statement: &str) -> bool {
    let forms = ["helm install", "helm upgrade", "helm_release", "chart_ref"];
    forms.iter().any(|form| statement.contains(form))
}

/// True for scripts, and for YAML files without objects, such as playbooks, task files and workflows.
fn is_script(repository: &Repository, path: &str) -> bool {
    if let Some(file) = repository.sources.find(path) {
        let mut documents = repository.documents_of(file).iter();
        return documents.all(|it| !Object::is_one(&it.root) && it.root.get("kind").is_none());
    }
    let name = split_path(path).1.to_lowercase();
    NAMES.iter().any(|end| name.ends_with(end))
}

/// The statements of a text, each on one line with single spaces.
fn statements_of(text: &str, has_declarations: bool) -> Vec<String> {
    let text = text.replace("\\\r\n", " ").replace("\\\n", " ");
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let statements = lines.iter().enumerate().filter_map(|(index, line)| {
        let is_declaration = ["resource ", "kind:", "kind "]
            .iter()
            .any(|start| line.starts_with(start));
        let is_command = line.contains("create") || is_installation(line);
        let length = match (has_declarations && is_declaration, is_command) {
            (true, _) => DECLARATION_LINES,
            (false, true) => 1,
            (false, false) => return None,
        };
        let words = lines[index..]
            .iter()
            .take(length)
            .flat_map(|line| line.split_whitespace());
        Some(words.collect::<Vec<_>>().join(" "))
    });
    statements.collect()
}

//! Signatures of the functions, operators and types that rules may name.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::static_type::Type;

/// Functions and operators: their names, and for each way to call them what it takes and gives.
/// `[A]` is a list, `{A: B}` a map and `A?` an optional value; `A` and `B` are any types. Those
/// with an `@` belong to macros.
const FUNCTIONS: &str = "\
_?_:_: bool, A, A -> A
_&&_ _||_: bool, bool -> bool
!_ @not_strictly_false: bool -> bool
_==_ _!=_: A, A -> bool
_<_ _<=_ _>_ _>=_: comparable, comparable -> bool | int, uint -> bool | uint, int -> bool
_<_ _<=_ _>_ _>=_: int, double -> bool | double, int -> bool
_<_ _<=_ _>_ _>=_: uint, double -> bool | double, uint -> bool
_+_: summable, summable -> summable | string, string -> string | bytes, bytes -> bytes
_+_: [A], [A] -> [A] | timestamp, duration -> timestamp | duration, timestamp -> timestamp
_-_: summable, summable -> summable
_-_: timestamp, duration -> timestamp | timestamp, timestamp -> duration
_*_ _/_: number, number -> number
_%_: int, int -> int | uint, uint -> uint
-_: int -> int | double -> double
_[_]: [A], int -> A | {A: B}, A -> B | [A]?, int -> A? | {A: B}?, A -> B?
_[?_]: [A], int -> A? | {A: B}, A -> B? | [A]?, int -> A? | {A: B}?, A -> B?
@in: A, [A] -> bool | A, {A: B} -> bool
@insert: {A: B}, A, B -> {A: B} | {A: B}, {A: B} -> {A: B}
@sortByKeys: [A], [comparable] -> [A]
@present: A? -> [A]
@optional: [A] -> A?
size: string -> int | bytes -> int | [A] -> int | {A: B} -> int
matches: string, string -> bool
dyn: A -> dyn
type: A -> type(A)
bool: bool -> bool | string -> bool
bytes: bytes -> bytes | string -> bytes
double: number -> double | string -> double
duration: duration -> duration | string -> duration
int: number -> int | string -> int | timestamp -> int | duration -> int
string: comparable -> string | net.IP -> string | net.CIDR -> string
timestamp: timestamp -> timestamp | int -> timestamp | string -> timestamp
uint: number -> uint | string -> uint
cidr: string -> net.CIDR
ip: string -> net.IP
quantity: string -> kubernetes.Quantity
semver: string -> kubernetes.Semver | string, bool -> kubernetes.Semver
url: string -> kubernetes.URL
ip.isCanonical isCIDR isIP isQuantity isSemver isURL: string -> bool
isSemver: string, bool -> bool
sign: kubernetes.Quantity -> int
lists.range: int -> [int]
sets.contains sets.equivalent sets.intersects: [A], [A] -> bool
strings.quote: string -> string
optional.none: -> A?
optional.of optional.ofNonZeroValue: A -> A?
optional.unwrap: [A?] -> [A]
format.byte format.date format.datetime format.uri format.uuid: -> kubernetes.NamedFormat
format.dns1035Label format.dns1035LabelPrefix: -> kubernetes.NamedFormat
format.dns1123Label format.dns1123LabelPrefix: -> kubernetes.NamedFormat
format.dns1123Subdomain format.dns1123SubdomainPrefix: -> kubernetes.NamedFormat
format.labelValue format.qualifiedName: -> kubernetes.NamedFormat
format.named: string -> kubernetes.NamedFormat?";

/// Methods. What they are called on comes first.
const METHODS: &str = "\
size: string -> int | bytes -> int | [A] -> int | {A: B} -> int
contains endsWith matches startsWith: string, string -> bool
charAt: string, int -> string
find: string, string -> string
findAll split: string, string -> [string] | string, string, int -> [string]
format: string, [dyn] -> string
indexOf lastIndexOf: string, string -> int | string, string, int -> int | [A], A -> int
join: [string] -> string | [string], string -> string
lowerAscii trim upperAscii: string -> string
replace: string, string, string -> string | string, string, string, int -> string
substring: string, int -> string | string, int, int -> string
distinct reverse: [A] -> [A]
first last: [A] -> A?
flatten: [[A]] -> [A] | [dyn], int -> [dyn]
isSorted: [comparable] -> bool
max min: [comparable] -> comparable
slice: [A], int, int -> [A]
sort: [comparable] -> [comparable]
sum: [summable] -> summable
hasValue: A? -> bool
or: A?, A? -> A?
orValue: A?, A -> A
unwrapOpt: [A?] -> [A]
value: A? -> A
getDate getDayOfMonth getDayOfWeek getDayOfYear getFullYear getMonth: timestamp -> int
getDate getDayOfMonth getDayOfWeek getDayOfYear getFullYear getMonth: timestamp, string -> int
getHours getMilliseconds getMinutes getSeconds: timestamp -> int | timestamp, string -> int
getHours getMilliseconds getMinutes getSeconds: duration -> int
compareTo: kubernetes.Quantity, kubernetes.Quantity -> int
isGreaterThan isLessThan: kubernetes.Quantity, kubernetes.Quantity -> bool
add sub: kubernetes.Quantity, kubernetes.Quantity -> kubernetes.Quantity
add sub: kubernetes.Quantity, int -> kubernetes.Quantity
asApproximateFloat: kubernetes.Quantity -> double
asInteger: kubernetes.Quantity -> int
isInteger: kubernetes.Quantity -> bool
compareTo: kubernetes.Semver, kubernetes.Semver -> int
isGreaterThan isLessThan: kubernetes.Semver, kubernetes.Semver -> bool
major minor patch: kubernetes.Semver -> int
getEscapedPath getHost getHostname getPort getScheme: kubernetes.URL -> string
getQuery: kubernetes.URL -> {string: [string]}
family: net.IP -> int
isGlobalUnicast isLinkLocalMulticast isLinkLocalUnicast isLoopback isUnspecified: net.IP -> bool
containsCIDR: net.CIDR, string -> bool | net.CIDR, net.CIDR -> bool
containsIP: net.CIDR, string -> bool | net.CIDR, net.IP -> bool
ip: net.CIDR -> net.IP
masked: net.CIDR -> net.CIDR
prefixLength: net.CIDR -> int
validate: kubernetes.NamedFormat, string -> [string]?";

/// Words that stand for each of several types, for the same one throughout a signature.
const GROUPS: [(&str, &[&str]); 3] = [
    ("number", &["double", "int", "uint"]),
    ("summable", &["double", "duration", "int", "uint"]),
    (
        "comparable",
        &[
            "bool",
            "bytes",
            "double",
            "duration",
            "int",
            "string",
            "timestamp",
            "uint",
        ],
    ),
];

/// Types that expressions can name, with the names that they have in messages.
const TYPES: [(&str, &str); 14] = [
    ("bool", "bool"),
    ("bytes", "bytes"),
    ("double", "double"),
    ("google.protobuf.Duration", "duration"),
    ("google.protobuf.Timestamp", "timestamp"),
    ("int", "int"),
    ("list", "list"),
    ("map", "map"),
    ("net.CIDR", "net.CIDR"),
    ("net.IP", "net.IP"),
    ("null_type", "null"),
    ("string", "string"),
    ("type", "type"),
    ("uint", "uint"),
];

static SIGNATURES: LazyLock<HashMap<&str, Vec<Signature>>> = LazyLock::new(|| {
    let mut signatures: HashMap<&str, Vec<Signature>> = HashMap::new();
    for (declared, is_method) in [(FUNCTIONS, false), (METHODS, true)] {
        for (names, forms) in declared.lines().filter_map(|line| line.split_once(": ")) {
            for name in names.split(' ') {
                let forms = forms.split(" | ");
                let read = forms.flat_map(|form| Signature::read_all(name, is_method, form));
                signatures.entry(name).or_default().extend(read);
            }
        }
    }
    signatures
});

/// How many different variables a signature can have.
pub(super) const VARIABLES: usize = 2;

/// One way to call a function.
#[derive(Debug)]
pub(super) struct Signature {
    /// The name, with its prefix.
    pub(super) name: &'static str,
    pub(super) is_method: bool,
    /// What it takes. What a method is called on comes first.
    pub(super) operands: Vec<Type<'static>>,
    pub(super) result: Type<'static>,
}

impl Signature {
    /// Reads one form; it is several signatures if it is about a group of types.
    fn read_all(name: &'static str, is_method: bool, form: &'static str) -> Vec<Self> {
        let (operands, result) = form.split_once("-> ").unwrap_or_default();
        let operands = operands.trim_end();
        let group = GROUPS.iter().find(|(group, _)| form.contains(group));
        let members = group.map_or(&[""][..], |(_, members)| members);
        let read = |member: &&'static str| Self {
            name,
            is_method,
            operands: operands
                .split(", ")
                .filter(|operand| !operand.is_empty())
                .map(|operand| read_type(operand, member))
                .collect(),
            result: read_type(result, member),
        };
        members.iter().map(read).collect()
    }
}

/// Reads a type; `member` is what the word for a group stands for.
fn read_type(text: &'static str, member: &'static str) -> Type<'static> {
    let within = |open: &str, close: &str| text.strip_prefix(open)?.strip_suffix(close);
    let part = |text| Box::new(read_type(text, member));
    if let Some(value) = text.strip_suffix('?') {
        return Type::Optional(part(value));
    }
    if let Some(item) = within("[", "]") {
        return Type::List(part(item));
    }
    if let Some((key, value)) = within("{", "}").and_then(|entry| entry.split_once(": ")) {
        return Type::Map(Box::new((read_type(key, member), read_type(value, member))));
    }
    if let Some(named) = within("type(", ")") {
        return Type::Named(part(named));
    }
    match text {
        "A" => Type::Variable(0),
        "B" => Type::Variable(1),
        "dyn" => Type::Dyn,
        group if GROUPS.iter().any(|(name, _)| *name == group) => Type::Plain(member),
        name => Type::Plain(name),
    }
}

/// All ways to call the function, method or operator `name`; nothing if there is none.
pub(super) fn of(name: &str) -> Option<&'static [Signature]> {
    SIGNATURES.get(name).map(Vec::as_slice)
}

/// The value of an expression that names a type.
pub(super) fn type_named(name: &str) -> Option<Type<'static>> {
    let (_, named) = TYPES.iter().find(|(known, _)| *known == name)?;
    Some(Type::Named(Box::new(Type::Plain(named))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_read_as_they_are_written() {
        let written = |name: &str| -> Vec<String> {
            let show = |signature: &Signature| {
                let operands: Vec<String> =
                    signature.operands.iter().map(Type::to_string).collect();
                format!("{} -> {}", operands.join(", "), signature.result)
            };
            of(name).unwrap().iter().map(show).collect()
        };
        for (name, expected) in [
            ("_%_", vec!["int, int -> int", "uint, uint -> uint"]),
            ("optional.none", vec![" -> optional_type(dyn)"]),
            (
                "getQuery",
                vec!["kubernetes.URL -> map(string, list(string))"],
            ),
            ("type", vec!["dyn -> type(dyn)"]),
            ("ip", vec!["string -> net.IP", "net.CIDR -> net.IP"]),
            (
                "double",
                vec![
                    "double -> double",
                    "int -> double",
                    "uint -> double",
                    "string -> double",
                ],
            ),
        ] {
            assert_eq!(written(name), expected, "{name}");
        }
        assert!(of("math.greatest").is_none());
    }
}

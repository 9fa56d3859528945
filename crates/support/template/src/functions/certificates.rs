//! Sprig's functions for keys and certificates.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_keys::{PrivateKey, pem, rsa_key};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, SanType, SerialNumber,
};
use rsa::BoxedUint;
use serde_json::Value::{self, Array, String as Text};
use serde_json::json;
use x509_parser::asn1_rs::Tag;
use x509_parser::pem::parse_x509_pem;

use super::count;

/// The algorithms of PKCS#8, in DER.
const RSA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";
const EC: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01";
const P256: &[u8] = b"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
const P384: &[u8] = b"\x06\x05\x2b\x81\x04\x00\x22";

/// A DSA group from `openssl genpkey -genparam`: p of 256 bytes, q of 32 and g of 256. The group is public,
/// and keys can share it (FIPS 186-4, 4.3).
const DSA_GROUP: &str = "\
    qGr7qh3OFGpszhcPirCWe/eH/rxROo1w75cqjCLqOIqyo31c1yODUzn6uidoiIaM6r7xC5i3qwmqSILtPkx2zNSsP3iU\
    9hkfN8zFZBxY11VfiFakLym4CwtOIriZH29kT47eif5HMYCS6XX9aLv/mqar4Gb35FWBkpo3dXnCScfIicRuRSA31x/O\
    nXAbk/X74PMMEwQzfXv0JBwosiif9XafowHhky8OtSsN5f3xQBJYnApx/lva+ETNxHPSrVrvFXj4MY1Z642KydXrsSIg\
    qAjlZ357J+g1s3PRUA14fNyHQbSzNhca/LYZ+uvyfvCeg8BxEw6RLGzHry8MbpQSQY9GmsZx9nsvvteHnuHFI14qyVB/\
    UYVuh3HT++gKc4LNp+9htEuRfPj7SVkAWZhXEhg4yxZvQeNJAvtQ4JsuJI+ii0OmTEWSAV0slWtRd4RcAaIMQT9RYPxz\
    En//75CWZoK90C65J31iUbxOMLudxK8bhaQOKl8t6rARI5iqmCZD8BhLCOGo7bdJGPXAcMQUaMKpgbU8MH1FIM01aB/O\
    D+fsFyTyDksVA1npbUeR6tRs49M2i60HO046PNf4MLqBchg1WmhH20MrQSRcKO5AnC7ZAxsOnG+bp+ct72H0g+YVVujs\
    sP7fLBOQOC6PYDXlVkQkRJjKpgbkVOBthFS8G29No7dFMGyiOsF7HZk9agcHWyMMsdyn5VxucGTEZ6bNJw==";

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    let (name, arguments, key) = match (name.strip_suffix("WithKey"), arguments) {
        (Some(name), [arguments @ .., Text(key)]) => (name, arguments, Some(key.clone())),
        _ => (name, arguments, None),
    };
    let (parameters, authority) = match (name, arguments) {
        ("genPrivateKey", [Text(kind)]) => return private_key(kind).map(Text),
        ("buildCustomCert", [Text(certificate), Text(key)]) => {
            let (certificate, key) = (decoded(certificate)?, decoded(key)?);
            subject(&certificate)?;
            let (_, block) = parse_x509_pem(key.as_bytes()).ok()?;
            return (block.label != "CERTIFICATE")
                .then(|| json!({"Cert": certificate, "Key": key}));
        }
        ("genCA", [Text(name), days]) => {
            let mut parameters = parameters(name, &Value::Null, &Value::Null, days)?;
            parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            parameters.key_usages.push(KeyUsagePurpose::KeyCertSign);
            (parameters, None)
        }
        ("genSelfSignedCert", [Text(name), ips, names, days]) => {
            (parameters(name, ips, names, days)?, None)
        }
        ("genSignedCert", [Text(name), ips, names, days, authority]) => {
            (parameters(name, ips, names, days)?, Some(authority))
        }
        _ => return None,
    };
    let key = key.or_else(|| rsa_key(2048).ok())?;
    let certificate = match authority {
        None => parameters.self_signed(&key_pair(&key)?),
        Some(authority) => {
            let mut own = CertificateParams::default();
            own.distinguished_name = subject(authority["Cert"].as_str()?)?;
            let issuer = Issuer::new(own, key_pair(authority["Key"].as_str()?)?);
            parameters.signed_by(&key_pair(&key)?, &issuer)
        }
    };
    Some(json!({"Cert": pem("CERTIFICATE", certificate.ok()?.der()), "Key": key}))
}

fn decoded(text: &str) -> Option<String> {
    let bytes = BASE64_STANDARD.decode(text.replace(['\r', '\n'], ""));
    String::from_utf8(bytes.ok()?).ok()
}

fn private_key(kind: &str) -> Option<String> {
    match kind {
        "" | "rsa" => rsa_key(4096).ok(),
        "ecdsa" => Some(PrivateKey::ecdsa().ok()?.pem),
        "ed25519" => Some(PrivateKey::ed25519().ok()?.pem.replace("ED25519 ", "")),
        "dsa" => dsa_key(),
        _ => Some(format!("Unknown type {kind}")),
    }
}

/// A key in OpenSSL's traditional format: the version, p, q, g, the public key and the private key.
fn dsa_key() -> Option<String> {
    let group = BASE64_STANDARD.decode(DSA_GROUP).ok()?;
    let (p, q, g) = (&group[..256], &group[256..288], &group[288..]);
    let mut candidates = std::iter::repeat_with(rand::random::<[u8; 32]>);
    let private = candidates.find(|it| *it != [0; 32] && &it[..] < q)?;
    let [modulus, base, power] = [p, g, &private].map(BoxedUint::from_be_slice_vartime);
    let public = base
        .pow_mod(&power, &modulus.to_odd().into_option()?)
        .to_be_bytes();
    let numbers = [&[0], p, q, g, &public, &private].map(|bytes| {
        let bytes = [&[0], bytes].concat();
        let start = bytes
            .windows(2)
            .take_while(|it| it[0] == 0 && it[1] < 0x80)
            .count();
        tagged(2, &bytes[start..])
    });
    Some(pem("DSA PRIVATE KEY", &tagged(0x30, &numbers.concat())))
}

/// A value in DER.
fn tagged(tag: u8, body: &[u8]) -> Vec<u8> {
    match u16::try_from(body.len()).map(u16::to_be_bytes) {
        Ok([0, length @ ..0x80]) => [&[tag, length][..], body].concat(),
        Ok([0, length]) => [&[tag, 0x81, length][..], body].concat(),
        Ok([high, low]) => [&[tag, 0x82, high, low][..], body].concat(),
        Err(_) => Vec::new(),
    }
}

fn parameters(name: &str, ips: &Value, names: &Value, days: &Value) -> Option<CertificateParams> {
    let texts = |list: &Value| match list {
        Value::Null => Some(Vec::new()),
        Array(items) => (items.iter().map(|it| it.as_str().map(str::to_owned))).collect(),
        _ => None,
    };
    let mut parameters = CertificateParams::new(texts(names)?).ok()?;
    for ip in texts(ips)? {
        let ip = SanType::IpAddress(ip.parse::<IpAddr>().ok()?);
        parameters.subject_alt_names.push(ip);
    }
    let since = SystemTime::UNIX_EPOCH.elapsed().ok()?;
    let life = Duration::from_secs(u64::try_from(count(days)?).ok()? * 24 * 3600);
    parameters.not_before = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(since.as_secs());
    parameters.not_after = parameters.not_before + life;
    parameters.serial_number = Some(SerialNumber::from_slice(&rand::random::<[u8; 16]>()));
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.is_ca = IsCa::ExplicitNoCa;
    parameters.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
    ];
    parameters.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    Some(parameters)
}

/// The subject of a certificate. Its strings keep their types, because Go compares names as bytes.
fn subject(certificate: &str) -> Option<DistinguishedName> {
    let (_, block) = parse_x509_pem(certificate.as_bytes()).ok()?;
    let certificate = block.parse_x509().ok()?;
    let mut name = DistinguishedName::new();
    for part in certificate.subject().iter_attributes() {
        let text = part.as_str().ok()?;
        let value = match part.attr_value().tag() {
            Tag::PrintableString => DnValue::PrintableString(text.try_into().ok()?),
            Tag::Ia5String => DnValue::Ia5String(text.try_into().ok()?),
            _ => text.into(),
        };
        let kind = DnType::from_oid(&Vec::from_iter(part.attr_type().iter()?));
        name.push(kind, value);
    }
    Some(name)
}

/// A key in PKCS#8, or in PKCS#1 or SEC 1, which ring reads only within PKCS#8.
fn key_pair(key: &str) -> Option<KeyPair> {
    let der = parse_x509_pem(key.as_bytes()).ok()?.1.contents;
    let wrapped = [RSA.to_vec(), [EC, P256].concat(), [EC, P384].concat()].map(|algorithm| {
        let fields = [tagged(2, &[0]), tagged(0x30, &algorithm), tagged(4, &der)];
        tagged(0x30, &fields.concat())
    });
    let mut forms = wrapped.iter().chain([&der]);
    forms.find_map(|form| KeyPair::try_from(form.as_slice()).ok())
}

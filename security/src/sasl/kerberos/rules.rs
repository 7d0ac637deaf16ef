//! `sasl.kerberos.principal.to.local.rules`, which map a Kerberos principal to a user name.

use crate::Principal;
use crate::tls::rules::{Case, Failed, Pattern};

pub const RULES: &str = "sasl.kerberos.principal.to.local.rules";
const SYNTAX: &str =
    "a rule is DEFAULT, or RULE:[COMPONENTS:FORMAT](PATTERN)s/FROM/TO/ with an optional g, and /L or /U";

/// The first rule that matches determines the user.
#[derive(Clone, Debug)]
pub struct Rules {
    rules: Vec<Rule>,
    text: String,
}

/// Compiled patterns cannot be compared.
impl PartialEq for Rules {
    fn eq(&self, other: &Rules) -> bool {
        self.text == other.text
    }
}

impl Eq for Rules {}

#[derive(Clone, Debug)]
enum Rule {
    /// The first component, for principals of the default realm.
    Default,
    Rewrite(Box<Rewrite>),
}

#[derive(Clone, Debug)]
struct Rewrite {
    components: usize,
    /// `$0` is the realm, and `$1` the first component.
    format: String,
    filter: Option<Pattern>,
    /// The pattern, its replacement, and how many matches are replaced.
    substitution: Option<(Pattern, String, usize)>,
    case: Case,
}

impl Rules {
    /// Reads a comma-separated list. The error names the invalid rule.
    pub fn parse(text: &str) -> Result<Rules, String> {
        let rule = |text: &str| match text {
            "DEFAULT" => Ok(Rule::Default),
            _ => match Rewrite::parse(text) {
                Ok(rewrite) => Ok(Rule::Rewrite(Box::new(rewrite))),
                Err(why) => Err(format!("Invalid rule: {text} in {RULES}: {why}")),
            },
        };
        let rules = text.split(',').map(str::trim).filter(|text| !text.is_empty()).map(rule);
        Ok(Rules { rules: rules.collect::<Result<_, _>>()?, text: text.to_owned() })
    }

    /// The user for `NAME@REALM` or `NAME/HOST@REALM`.
    pub fn principal(&self, name: &str, default_realm: Option<&str>) -> Result<Principal, String> {
        let (components, realm) = name.split_once('@').unwrap_or((name, ""));
        let parts: Vec<&str> = [realm].into_iter().chain(components.split('/')).collect();
        // A backslash escapes a separator, which would be misread here.
        if parts.len() > 3 || parts.contains(&"") || realm.contains(['/', '@']) || name.contains('\\') {
            return Err(format!("Malformed Kerberos name: {name}"));
        }
        if components == "WELLKNOWN/ANONYMOUS" {
            return Err("anonymous Kerberos tickets are not accepted".to_owned());
        }
        for rule in &self.rules {
            let user = match rule {
                Rule::Default => (default_realm == Some(realm)).then(|| parts[1].to_owned()),
                // A later rule could give the client the principal of another, so none is tried after a failure.
                Rule::Rewrite(rule) => {
                    rule.apply(&parts).map_err(|Failed(why)| format!("{RULES} fails for {name}: {why}"))?
                }
            };
            match user {
                Some(user) if user.is_empty() || user.contains(['/', '@']) => {
                    return Err(format!(
                        "Non-simple name {user} for {name}: {RULES} must leave a name without / and @"
                    ));
                }
                Some(user) => return Ok(Principal::user(user)),
                None => {}
            }
        }
        Err(format!("No rules apply to {name}: add one to {RULES}; DEFAULT covers only default_realm of krb5.conf"))
    }
}

impl Rewrite {
    fn parse(text: &str) -> Result<Rewrite, String> {
        let (head, mut rest) = text.strip_prefix("RULE:[").and_then(|rest| rest.split_once(']')).ok_or(SYNTAX)?;
        let (components, format) = head.split_once(':').ok_or(SYNTAX)?;
        let components = usize::from(components.parse::<u8>().map_err(|_| SYNTAX)?);
        if expand(format, &vec![""; components + 1]).is_none() {
            return Err(format!("its format may use only $0 to ${components}"));
        }
        let (mut filter, mut substitution) = (None, None);
        if let Some(body) = rest.strip_prefix('(') {
            let (pattern, after) = body.split_once(')').ok_or(SYNTAX)?;
            (filter, rest) = (Some(Pattern::new(pattern)?), after);
        }
        if let Some(body) = rest.strip_prefix("s/") {
            let (from, body) = body.split_once('/').ok_or(SYNTAX)?;
            let (to, after) = body.split_once('/').ok_or(SYNTAX)?;
            let (limit, after) = after.strip_prefix('g').map_or((1, after), |after| (usize::MAX, after));
            let pattern = Pattern::new(from)?;
            if !pattern.has_groups_of(to) {
                return Err(format!("{to} uses a group that {from} does not define"));
            }
            (substitution, rest) = (Some((pattern, to.to_owned(), limit)), after);
        }
        let case = match rest.strip_prefix('/').unwrap_or(rest) {
            "" => Case::Kept,
            "L" => Case::Lower,
            "U" => Case::Upper,
            _ => return Err(SYNTAX.to_owned()),
        };
        Ok(Rewrite { components, format: format.to_owned(), filter, substitution, case })
    }

    /// None if the rule does not match the realm and the components in `parts`.
    fn apply(&self, parts: &[&str]) -> Result<Option<String>, Failed> {
        let Some(mut name) = expand(&self.format, parts).filter(|_| parts.len() == self.components + 1) else {
            return Ok(None);
        };
        if let Some(filter) = &self.filter
            && !filter.matches(&name)?
        {
            return Ok(None);
        }
        if let Some((pattern, replacement, limit)) = &self.substitution {
            name = pattern.replace(&name, replacement, *limit)?;
        }
        Ok(Some(self.case.apply(name)))
    }
}

/// Replaces each `$N` with that part; none if it is missing.
fn expand(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (number, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        text.push_str(parts.get(number.parse::<usize>().ok()?)?);
        text.push_str(rest);
    }
    Some(text)
}

#[cfg(test)]
mod tests;

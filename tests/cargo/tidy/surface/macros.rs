//! The public items that macros generate from their arguments. Methods that a macro always adds, such as the builder of
//! each field of a message, are left out.

use quote::ToTokens;
use syn::parse::ParseStream;
use syn::token::Brace;
use syn::{Attribute, Ident, Item, ItemMacro, Result, Token, Type, Visibility, braced};

use super::definitions::is_hidden;
use crate::tree::code_of;

/// Items with the names that a macro call defines. The error is the name of an unknown macro that may define public ones.
pub(super) fn expand(item: &ItemMacro) -> std::result::Result<Vec<Item>, String> {
    let name = item.ident.as_ref().unwrap_or(&item.mac.path.segments.last().unwrap().ident).to_string();
    let outline: fn(ParseStream) -> Result<String> = match name.as_str() {
        "api" => api,
        "structs" => structs,
        "described" => described,
        // Their items are in hidden modules.
        "tagged_fields" | "packed_structs" => return Ok(Vec::new()),
        "coded" => |input| {
            let (attribute, name, variants) = (attribute(input)?, input.parse::<Ident>()?, next_block(input)?);
            Ok(format!("{attribute} pub enum {name} {{ {} }}", entries(&variants, ',', |name| name)?))
        },
        "kinds" => |input| Ok(format!("pub enum Kind {{ {} }}", entries(input, ',', |name| name)?)),
        "facts" => {
            |input| Ok(format!("pub struct LogFacts {{ {} }}", entries(input, ';', |name| format!("pub {name}: ()"))?))
        }
        "declare_raft_types" => |input| {
            let (attribute, visibility, name) = (attribute(input)?, visibility(input)?, input.parse::<Ident>()?);
            skip_past(input, ';')?;
            Ok(format!("{attribute} {visibility} struct {name};"))
        },
        _ => {
            let code = code_of(&item.mac.tokens.to_string()).replace("pub (", "");
            return if crate::tree::names(&code, "pub") { Err(name) } else { Ok(Vec::new()) };
        }
    };
    if item.ident.is_some() {
        return Ok(Vec::new());
    }
    let file = item.mac.parse_body_with(outline).and_then(|text| syn::parse_file(&text));
    Ok(file.unwrap_or_else(|error| panic!("the syntax of {name}! has changed: {error}")).items)
}

fn api(input: ParseStream) -> Result<String> {
    let name = snake_case(&input.parse()?);
    let (request, response) = (messages(&next_block(input)?)?, messages(&next_block(input)?)?);
    Ok(format!("pub mod {name}_request {{ {request} }} pub mod {name}_response {{ {response} }}"))
}

fn structs(input: ParseStream) -> Result<String> {
    skip_past(input, ';')?;
    messages(input)
}

fn messages(input: ParseStream) -> Result<String> {
    let mut text = String::new();
    while !input.is_empty() {
        text += &format!("{} #[non_exhaustive] {}", attribute(input)?, visibility(input)?);
        input.parse::<Token![struct]>()?;
        text += &format!(" struct {} {{", input.parse::<Ident>()?);
        let fields = next_block(input)?;
        while !fields.is_empty() {
            text += &format!("{} pub {}: ", attribute(&fields)?, fields.parse::<Ident>()?);
            fields.parse::<Token![:]>()?;
            text += &format!("{},", fields.parse::<Type>()?.to_token_stream());
            skip_past(&fields, ',')?;
        }
        text += "}";
    }
    Ok(text)
}

fn described(input: ParseStream) -> Result<String> {
    let mut text = String::new();
    while !input.is_empty() {
        let file: Ident = input.parse()?;
        while input.parse::<Option<Token![;]>>()?.is_none() {
            skip(input)?;
            let (attribute, api) = (attribute(input)?, input.parse::<Ident>()?);
            let name = snake_case(&api);
            text += &format!("{attribute} pub use {file}::{name}_request::{{self, {api}Request}};");
            text += &format!("{attribute} pub use {file}::{name}_response::{{self, {api}Response}};");
        }
    }
    Ok(text)
}

/// Declares the name that each entry begins with.
fn entries(input: ParseStream, separator: char, declare: fn(String) -> String) -> Result<String> {
    let mut text = String::new();
    while !input.is_empty() {
        text += &format!("{} {},", attribute(input)?, declare(input.parse::<Ident>()?.to_string()));
        skip_past(input, separator)?;
    }
    Ok(text)
}

fn attribute(input: ParseStream) -> Result<&'static str> {
    Ok(if is_hidden(&Attribute::parse_outer(input)?) { "#[doc(hidden)]" } else { "" })
}

fn visibility(input: ParseStream) -> Result<&'static str> {
    Ok(if matches!(input.parse()?, Visibility::Public(_)) { "pub" } else { "" })
}

/// Skips one token or group, and returns its text.
fn skip(input: ParseStream) -> Result<String> {
    let token = input.step(|cursor| cursor.token_tree().ok_or_else(|| cursor.error("expected a token")))?;
    Ok(token.to_string())
}

fn skip_past(input: ParseStream, separator: char) -> Result<()> {
    while !input.is_empty() && !skip(input)?.starts_with(separator) {}
    Ok(())
}

fn next_block<'a>(input: ParseStream<'a>) -> Result<syn::parse::ParseBuffer<'a>> {
    while !input.peek(Brace) {
        skip(input)?;
    }
    let block;
    braced!(block in input);
    Ok(block)
}

fn snake_case(name: &Ident) -> String {
    let mut snake = String::new();
    for character in name.to_string().chars() {
        snake.extend((character.is_uppercase() && !snake.is_empty()).then_some('_'));
        snake.push(character.to_ascii_lowercase());
    }
    snake
}

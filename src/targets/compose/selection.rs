//! Chooses the services that run, and resolves what they say about each other.

use std::collections::BTreeMap;

use super::Source;
use super::fields::Field;
use super::project::Project;
use super::service::Service;
use crate::text::names;

/// More than any run can have. It bounds the time that the reading takes.
const SERVICES_MAX: usize = 256;

pub fn services(
    listed: &[(&str, Field)],
    source: &Source,
    project: &mut Project,
) -> Result<Vec<Service>, String> {
    if listed.len() > SERVICES_MAX {
        return Err(format!("the file has more than {SERVICES_MAX} services"));
    }
    let all = || listed.iter().map(|(name, _)| *name);
    let mut without = source.without.iter();
    if let Some(unknown) = without.find(|name| all().all(|known| known != *name)) {
        let missing = names::missing("service", unknown, all());
        return Err(format!("`without`: {missing}"));
    }
    let mut enabled = source.profiles.clone();
    if enabled.is_empty() {
        let asked = project
            .variables
            .get("COMPOSE_PROFILES")
            .unwrap_or_default();
        enabled.extend(names::list(&asked).map(str::to_owned));
    }
    let (mut services, mut offered, mut disabled) = (Vec::new(), Vec::new(), Vec::new());
    for (name, field) in listed {
        let mut fields = field.clone().owned_by("service", name).fields()?;
        let profiles = fields.texts("profiles")?;
        let is_enabled = |asked: &String| asked == "*" || profiles.contains(asked);
        if !profiles.is_empty() && !enabled.iter().any(is_enabled) {
            disabled.push(*name);
        } else if source.without.iter().all(|other| other != name) {
            services.push(Service::read(name, fields, project)?);
        }
        offered.extend(profiles);
    }
    let mut profiles = source.profiles.iter();
    if let Some(unknown) = profiles.find(|it| *it != "*" && !offered.contains(it)) {
        offered.sort();
        offered.dedup();
        let known = offered.iter().map(String::as_str);
        return Err(names::missing("profile", unknown, known));
    }
    if !disabled.is_empty() {
        project.notes.warnings.push(format!(
            "these services do not run, because their profiles are not enabled: {}",
            disabled.join(", ")
        ));
    }
    services.retain(|service| service.replicas > 0);
    if services.is_empty() {
        return Err(
            "the file has no service to run; expected a compose file with `services`".into(),
        );
    }
    resolve_dependencies(&mut services, &Vec::from_iter(all()), &disabled)?;
    resolve_names(&mut services)?;
    Ok(services)
}

/// Drops dependencies on services that were left out on purpose.
fn resolve_dependencies(
    services: &mut [Service],
    all: &[&str],
    disabled: &[&str],
) -> Result<(), String> {
    let running = Vec::from_iter(services.iter().map(|it| it.name.clone()));
    for Service { name, after, .. } in services {
        for other in after.iter().filter(|it| it.is_required) {
            let other = other.service.as_str();
            if !all.contains(&other) {
                let missing = names::missing("service", other, all.iter().copied());
                return Err(format!("service {name}: `depends_on`: {missing}"));
            }
            if disabled.contains(&other) {
                return Err(format!(
                    "service {name} depends on {other}, whose profile is not enabled; \
                     set COMPOSE_PROFILES"
                ));
            }
        }
        after.retain(|it| running.contains(&it.service));
    }
    Ok(())
}

/// Turns links into aliases. Docker scopes names by link and by network, but here each name means
/// the same to all nodes.
fn resolve_names(services: &mut [Service]) -> Result<(), String> {
    let links = Vec::from_iter(services.iter().flat_map(|it| it.links.clone()));
    let mut owners: BTreeMap<&str, &Service> = BTreeMap::new();
    for service in services.iter_mut() {
        let own = links.iter().filter(|(to, _)| *to == service.name);
        let aliases = &mut service.attachment.aliases;
        aliases.extend(own.map(|(_, alias)| alias.clone()));
        // The name of a single node is known anyway.
        aliases.insert(service.name.clone());
        aliases.retain(|alias| *alias != service.name || service.replicas > 1);
    }
    for service in services.iter() {
        let aliases = service.attachment.aliases.iter();
        for name in aliases
            .filter(|it| **it != service.name)
            .chain([&service.name])
        {
            let Some(other) = owners.insert(name, service) else {
                continue;
            };
            let is_link = links.iter().any(|(to, alias)| alias == name && to != name);
            if is_link || (other.attachment.networks).is_disjoint(&service.attachment.networks) {
                return Err(format!(
                    "the name {name} means service {} to some services and {} to others, which \
                     is not supported; rename one of the `links` or `aliases`",
                    other.name, service.name
                ));
            }
        }
    }
    Ok(())
}

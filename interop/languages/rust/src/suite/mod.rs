//! The services that Restate's conformance suite calls. The suite determines their names.

mod awaitables;
mod blocking;
mod failing;
mod interpreter;
mod nondeterministic;
mod objects;
mod proxy;
mod utilities;
mod workflow;

use restate_sdk::endpoint::Builder;

pub fn bind(endpoint: Builder) -> Builder {
    endpoint
        .bind(objects::Counter)
        .bind(objects::ListObject)
        .bind(objects::MapObject)
        .bind(proxy::Proxy)
        .bind(failing::Failing)
        .bind(blocking::AwakeableHolder)
        .bind(blocking::KillTestRunner)
        .bind(blocking::KillTestSingleton)
        .bind(blocking::CancelTestRunner)
        .bind(blocking::CancelTestBlockingService)
        .bind(workflow::BlockAndWaitWorkflow)
        .bind(nondeterministic::NonDeterministic)
        .bind(utilities::TestUtilsService)
        .bind(interpreter::VirtualObjectCommandInterpreter)
}
